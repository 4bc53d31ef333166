import { runTool, txnlogTool } from 'zookeeper-server-ts/file-tools';

process.exitCode = await runTool(txnlogTool);
