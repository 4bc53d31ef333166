/** In `curator-ts`, the build replaces this module by one that holds the files, so that users' bundlers carry them along. */
import { readFile } from 'node:fs/promises';

/** This file is two folders below its package, in the sources and in `dist`. */
const PAGE_FOLDER = new URL('../../dist/page/', import.meta.url);

export const readPageFile = (name: string): Promise<string> => readFile(new URL(name, PAGE_FOLDER), 'utf8');
