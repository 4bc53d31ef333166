#!/usr/bin/env node
import { snapshotTool } from '../dist/node/file-tools/snapshot-tool.js';
import { runTool } from '../dist/node/file-tools/tool-output.js';

process.exitCode = await runTool(snapshotTool);
