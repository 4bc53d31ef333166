#!/usr/bin/env node
import { main } from '../dist/zkserver/main.js';

process.exitCode = await main(process.argv.slice(2));
