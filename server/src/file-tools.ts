/** The entry point `zookeeper-server-ts/file-tools`: the commands `zktxnlog` and `zksnapshot`. */
export { snapshotTool } from './node/file-tools/snapshot-tool.ts';
export { runTool } from './node/file-tools/tool-output.ts';
export { txnlogTool } from './node/file-tools/txnlog-tool.ts';
