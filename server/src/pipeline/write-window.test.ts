import { describe, expect, it } from 'vitest';
import { WriteWindow } from './write-window.ts';

/** Each write has 60 bytes, so the second one fills the window. */
function setUp() {
  const passed = [];
  const log = { queuedBytes: 0 };
  const writes = {
    pendingBytes: 0,
    submit(name) {
      writes.pendingBytes += 60;
      passed.push(name);
    },
    sync: (name) => passed.push(name),
    flush: () => passed.push('flush'),
  };
  const window = new WriteWindow({ writes, logQueuedBytesMax: 100, logQueuedBytes: () => log.queuedBytes });
  return { window, writes, log, passed };
}

describe('the write window', () => {
  it('keeps the order of writes, syncs and session checks', () => {
    const { window, writes, passed } = setUp();
    for (const name of ['a', 'b', 'c']) window.submit(name);
    window.sync('sync');
    window.afterWaiting(() => passed.push('check'));
    writes.pendingBytes = 0;
    window.submit('d');
    expect(passed).toEqual(['a', 'b']);
    window.release();
    expect(passed).toEqual(['a', 'b', 'c', 'sync', 'flush', 'check', 'd']);
  });

  it('waits for the own disk too, when a quorum commits without it', () => {
    const { window, log, passed } = setUp();
    log.queuedBytes = 101;
    window.submit('a');
    expect([passed, window.mayRelease]).toEqual([[], false]);
    log.queuedBytes = 100;
    window.release();
    expect(passed).toEqual(['a']);
  });

  it('passes nothing on after the role has ended', () => {
    const { window, writes, passed } = setUp();
    for (const name of ['a', 'b', 'c']) window.submit(name);
    writes.pendingBytes = 0;
    window.stop();
    window.release();
    window.submit('d');
    window.flush();
    expect(passed).toEqual(['a', 'b']);
  });
});
