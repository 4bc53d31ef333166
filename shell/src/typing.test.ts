import { PassThrough } from 'node:stream';
import { describe, expect, it } from 'vitest';
import { ShellUnderTest } from './shell.fixture.ts';
import { TerminalUnderTest } from './terminal.fixture.ts';
import { runLines } from './typing.ts';

/** Lets time pass until the reading is over. */
async function ended(test: ShellUnderTest, reading: Promise<void>): Promise<void> {
  let isOver = false;
  const done = reading.finally(() => {
    isOver = true;
  });
  await expect.poll(async () => test.server.clock.advance(100).then(() => isOver)).toBe(true);
  await done;
}

const NEVER = new AbortController().signal;

describe('lines from a pipe', () => {
  it('are done in their order, without a prompt, until they end', async () => {
    const test = await new ShellUnderTest({ paths: ['/a'] }).connected();
    const input = new PassThrough();
    input.end('create /a/b x\nget /a/b\nls /a');
    await ended(test, runLines(test.shell, input, NEVER));
    expect(test.printed()).toEqual({ out: ['x', '[b]'], err: ['Created /a/b'] });
    expect(test.shell.isOver).toBe(false);
  });

  it('may be cut inside a character', async () => {
    const test = await new ShellUnderTest().connected();
    const input = new PassThrough();
    const reading = runLines(test.shell, input, NEVER);
    for (const byte of Buffer.from('\ufeffls /\r\ncreate /b "à\u2028李"')) {
      input.write(Buffer.of(byte));
      await test.server.clock.settle();
    }
    input.end();
    await ended(test, reading);
    expect(test.server.dataOf('/b')).toBe('à\u2028李');
  });

  it('end with quit, though the pipe is still open', async () => {
    const test = await new ShellUnderTest({ paths: ['/a'] }).connected();
    const input = new PassThrough();
    input.write('quit\nls /a\n');
    await ended(test, runLines(test.shell, input, NEVER));
    expect(test.printed().out).not.toContain('[]');
    expect(input.listenerCount('data')).toBe(0);
  });

  it('end when they are interrupted', async () => {
    const test = await new ShellUnderTest().connected();
    const interruption = new AbortController();
    const reading = runLines(test.shell, new PassThrough(), interruption.signal);
    await test.server.clock.settle();
    interruption.abort();
    await ended(test, reading);
    expect(test.printed()).toEqual({ out: [], err: [] });
  });

  it('fail with one line where the input can not be read', async () => {
    const test = await new ShellUnderTest().connected();
    const input = new PassThrough();
    const reading = runLines(test.shell, input, NEVER);
    input.destroy(new Error('EISDIR: illegal operation on a directory, read'));
    await ended(test, reading);
    expect(test.printed().err).toEqual([
      "standard input can't be read: EISDIR: illegal operation on a directory, read",
    ]);
    expect(test.shell.exitCode).toBe(1);
  });
});

describe('a terminal', () => {
  it('has a prompt that counts the lines', async () => {
    const terminal = await TerminalUnderTest.open();
    await terminal.type('ls /\r', 'get /none\r');
    const shown = terminal.seen();
    expect(shown).toContain('[zk: zk1:2181(CONNECTED) 0] ');
    expect(shown).toContain('[a]\n');
    expect(shown).toContain('[zk: zk1:2181(CONNECTED) 1] ');
    expect(terminal.test.error.take()).toEqual(['Node does not exist: /none']);
    await terminal.type('\x04');
    await terminal.ended();
  });

  it('refuses a line that is not UTF-8', async () => {
    const terminal = await TerminalUnderTest.open();
    terminal.input.write(Buffer.from('create /b é', 'latin1'));
    await terminal.type('\r', 'get /b\r');
    expect(terminal.test.error.take()).toEqual([
      'the line is not UTF-8: set the terminal to UTF-8',
      'Node does not exist: /b',
    ]);
    await terminal.type('\x04');
    await terminal.ended();
  });

  it('shows each of several pasted lines above its own answer', async () => {
    const terminal = await TerminalUnderTest.open();
    await terminal.type('create /one 1\rget /one\r\nget /a\nls');
    await terminal.test.server.clock.advance(1000);
    expect(terminal.seen().split('\n')).toEqual([
      expect.stringMatching(/0\] create \/one 1$/),
      expect.stringMatching(/1\] get \/one$/),
      '1',
      expect.stringMatching(/2\] get \/a$/),
      '',
      expect.stringMatching(/3\] ls$/),
    ]);
    expect(terminal.test.shell.history).toHaveLength(3);
  });

  it('completes commands, then paths, at the tab key', async () => {
    const terminal = await TerminalUnderTest.open({ paths: ['/apple', '/apple/core'] });
    await terminal.type('his', '\t', '\r', 'ls /ap', '\t', '/', '\t', '\r');
    expect(terminal.test.shell.history).toEqual(['history ', 'ls /apple/core']);
  });

  it('draws the prompt anew, with what was typed, below an event that comes meanwhile', async () => {
    const terminal = await TerminalUnderTest.open();
    await terminal.type('addWatch /a\r', 'get /');
    terminal.seen();
    terminal.test.server.write('/a', 'x');
    await terminal.test.server.clock.settle();
    await terminal.type('a\r');
    expect(terminal.seen()).toMatch(/type:NodeDataChanged path:\/a\n[^\n]*\(CONNECTED\) 1\] get \//);
    expect(terminal.test.shell.history).toEqual(['addWatch /a', 'get /a']);
  });

  it('ends at control-C, also under a command that is never answered', async () => {
    const terminal = await TerminalUnderTest.open();
    terminal.test.server.fate = () => 'ignore';
    await terminal.type('get /a\r', 'delete /a\r', '\x03');
    await terminal.ended();
    expect(terminal.test.shell.isOver).toBe(true);
    expect(terminal.test.error.take()).toEqual([expect.stringContaining('/a')]);
    expect(terminal.modes.at(-1)).toBe('cooked');
  });

  it('does no line that was not finished when the terminal was closed', async () => {
    const terminal = await TerminalUnderTest.open();
    await terminal.type('delete /a');
    terminal.input.end();
    await terminal.ended();
    expect(terminal.test.shell.history).toEqual([]);
  });

  it('goes on after control-Z, with what was typed, while it waits as under a command', async () => {
    const terminal = await TerminalUnderTest.open();
    await terminal.type('ls', '\x1a', ' /\r');
    expect(terminal.modes).toEqual(['raw', 'cooked', 'stopped', 'cooked', 'raw']);
    expect(terminal.test.shell.history).toEqual(['ls /']);
    terminal.test.server.fate = () => 'ignore';
    await terminal.type('get /a\r', '\x1a');
    expect(terminal.modes.slice(5)).toEqual(['cooked', 'stopped', 'cooked', 'raw']);
  });

  it('sets its mode again when somebody else has stopped the process, and shows the prompt', async () => {
    const terminal = await TerminalUnderTest.open();
    await terminal.type('ls /a');
    terminal.seen();
    await terminal.goOn();
    expect(terminal.modes).toEqual(['raw', 'cooked', 'raw']);
    expect(terminal.seen()).toMatch(/0\] ls \/a$/);
  });

  it('goes through all that was typed with the arrow keys', async () => {
    const terminal = await TerminalUnderTest.open();
    for (let i = 0; i < 60; i++) await terminal.type(`get /line${i}\r`);
    await terminal.type('\x1b[A'.repeat(60), '\r');
    expect(terminal.test.shell.history.at(-1)).toBe('get /line0');
  });

  it('finds a line of the history at control-R', async () => {
    const terminal = await TerminalUnderTest.open();
    await terminal.type('get /apple\r', 'get /pear\r', 'ls /\r', 'typed', '\x12', 'get', '\x12');
    expect(terminal.seen()).toMatch(/\(reverse-i-search\)`get': get \/apple$/);
    await terminal.type('\r', '\x12pea\r', 'x\x12app\x07', '\r');
    expect(terminal.test.shell.history.slice(3)).toEqual(['get /apple', 'get /pear', 'x']);
  });
});
