#!/usr/bin/env node
import { runTool } from '../dist/node/file-tools/tool-output.js';
import { txnlogTool } from '../dist/node/file-tools/txnlog-tool.js';

process.exitCode = await runTool(txnlogTool);
