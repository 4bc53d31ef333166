import { describe, expect, it } from 'vitest';
import { FakeRunLog } from '../connection/fake-network.fixture.ts';
import { SystemRandom } from '../node/system-random.ts';
import { MemoryDisk, type MemoryDiskOptions } from './memory-disk.ts';
import { SECRET_FILE_NAME, SecretFile } from './secret-file.ts';

const disk = (options: Partial<MemoryDiskOptions> = {}) => new MemoryDisk({ soon: queueMicrotask, ...options });
const refusing = () => disk({ onOperation: () => new Error('EACCES') });

function open(preferredDisk: MemoryDisk, fallbackDisk = disk(), runLog = new FakeRunLog()): Promise<Buffer> {
  const file = new SecretFile({ preferredDisk, fallbackDisk, runLog, random: new SystemRandom() });
  return new Promise((resolve, reject) => {
    file.open({ isAlone: true }, (error) => (error === null ? resolve(file.secret.bytes) : reject(error)));
  });
}

describe('the file of the session secret', () => {
  it('is made once in dataDir, and differs from server to server', async () => {
    const dataDir = disk();
    const secret = await open(dataDir);
    expect(dataDir.list()).toEqual([SECRET_FILE_NAME]);
    expect(await open(dataDir)).toEqual(secret);
    expect(await open(disk())).not.toEqual(secret);
  });

  it('lies in version-2 if dataDir is not writable, and is found there later', async () => {
    const version2 = disk();
    expect(await open(refusing(), version2)).toEqual(await open(disk(), version2));
  });

  it('fails the start if it can be saved nowhere', async () => {
    await expect(open(refusing(), refusing())).rejects.toThrow('EACCES');
  });

  it('is replaced, with a warning, if it is damaged', async () => {
    const dataDir = disk({ files: [[SECRET_FILE_NAME, Buffer.from('secret=12')]] });
    const runLog = new FakeRunLog();
    expect(await open(dataDir, disk(), runLog)).toEqual(await open(dataDir));
    expect(runLog.lines.join()).toContain('session-secret is damaged');
  });
});
