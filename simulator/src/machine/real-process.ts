import { runInThisContext } from 'node:vm';

/** The object on which Node reports errors. In jest, the global `process` is a copy of it. */
export const realProcess: NodeJS.Process = runInThisContext('process');
