/** The package of the latest release, and that of today. A version is the folder in which it is installed. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { inject } from 'vitest';

export const released = join(inject('project'), 'released');
export const current = inject('project');
export const versions = [released, current];

const fileOf = (version: string, path: string): string => join(version, 'node_modules/curator-ts', path);

export const manifestOf = (version: string) => JSON.parse(readFileSync(fileOf(version, 'package.json'), 'utf8'));

/** What `npx` would run. */
export const programOf = (version: string, command: string): string =>
  fileOf(version, manifestOf(version).bin[command]);

/** @param entry a key of `exports`, such as `./server` */
export const importReleased = (entry: string) =>
  import(pathToFileURL(fileOf(released, manifestOf(released).exports[entry].import)).href);
