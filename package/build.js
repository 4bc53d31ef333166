/** `npm run build`, and the first step of the other commands: installs and builds what is missing or out of date. */
import { existsSync } from 'node:fs';
import { compile } from './compile.js';
import { toFile } from './files.js';
import { installIfMissing } from './install.js';
import { unlessCurrent } from './stamp.js';

installIfMissing();
if (!existsSync(toFile('examples/dist'))) console.log('Building. This takes about 20 seconds, and less from now on.');
compile();
await unlessCurrent(['dist', 'console/dist/page'], () => import('./curator-ts.js'));
