/**
 * The first step of `npm start` and `npm test`. It builds only what they run: `curator-ts` and the examples. Checking the
 * types would take longer.
 */
import { compile } from './compile.js';
import { installIfMissing } from './install.js';

installIfMissing();
await import('./prepare.js');
compile('--noCheck', 'examples');
