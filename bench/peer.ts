import { createRequire } from 'node:module';
import { join } from 'node:path';

/** Loads a package from the folder PEERS. */
export const peer = (name: string): unknown => createRequire(join(process.env.PEERS ?? '.', 'package.json'))(name);
