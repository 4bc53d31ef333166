import { runTool, snapshotTool } from 'zookeeper-server-ts/file-tools';

process.exitCode = await runTool(snapshotTool);
