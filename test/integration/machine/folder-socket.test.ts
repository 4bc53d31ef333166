import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { expect, it } from 'vitest';
import { FolderSocket } from '../../../client/src/folder/folder-socket.ts';

it.for([1, 2])(
  'a folder socket gives the last bytes of a host, although %d writes find it gone',
  async (count, test) => {
    test.skip(process.platform === 'win32', 'Windows has no socket files');
    const folder = mkdtempSync(join(tmpdir(), 'socket-'));
    const host = createServer().listen(join(folder, 'server'));
    test.onTestFinished(() => void host.close(() => rmSync(folder, { recursive: true })));
    const socket = new FolderSocket().pause().connect(join(folder, 'server'));
    const [peer] = await once(host, 'connection');
    peer.write('the last reply', () => peer.destroy());
    await once(peer, 'close');
    socket.cork();
    for (let sent = 0; sent < count; sent++) socket.write('a request');
    socket.uncork();
    expect(await text(socket)).toBe('the last reply');
  },
);
