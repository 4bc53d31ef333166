import { gunzipSync, gzip } from 'node:zlib';
import type { Gzip } from '../storage/snapshot-format.ts';

/** {@link Gzip} using Node's zlib. It compresses on the thread pool, and decompresses synchronously in recovery. */
export const nodeGzip: Gzip = {
  compress: (bytes, done) => gzip(bytes, { level: LEVEL }, (error, compressed) => done(error, compressed)),
  decompress: (bytes) => gunzipSync(bytes),
};

/** Nearly as small as the default, in half the time. */
const LEVEL = 3;
