/** Echoes one connection. With `sync`, it first writes each message to a preallocated file and syncs it. */
import { fdatasyncSync, openSync, unlinkSync, writeSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

const sync = process.argv[2] === 'sync';
const path = join(tmpdir(), `bench-echo-${process.pid}`);
const file = openSync(path, 'wx');
unlinkSync(path);
writeSync(file, Buffer.alloc(1 << 22), 0, 1 << 22, 0);
fdatasyncSync(file);
const server = createServer({ noDelay: true }, (socket) => {
  socket.on('close', () => process.exit());
  socket.on('data', (bytes: Buffer) => {
    if (sync) {
      writeSync(file, bytes);
      fdatasyncSync(file);
    }
    socket.write(bytes);
  });
}).listen(0, '127.0.0.1', () => process.send?.((server.address() as AddressInfo).port));
