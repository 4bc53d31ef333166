import { fileURLToPath } from 'node:url';

/** The folder with the scripts that run Apache's software. `INTEROP_DIR` names a copy that runs another version. */
export const interopDir = process.env.INTEROP_DIR ?? fileURLToPath(new URL('.', import.meta.url));
