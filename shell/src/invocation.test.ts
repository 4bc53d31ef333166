import { describe, expect, it } from 'vitest';
import { parseInvocation } from './invocation.ts';

const DEFAULTS = {
  connectString: 'localhost:2181',
  timeoutMs: 30_000,
  canBeReadOnly: false,
  waitsForConnection: false,
};

describe('the command line', () => {
  it('without a word is a shell on the local server', () => {
    expect(parseInvocation([])).toEqual({ kind: 'shell', options: DEFAULTS, form: 'text', command: [] });
  });

  it('has the session timeout of a command that brings one, unless -timeout is given', () => {
    expect(parseInvocation(['lock'], {})).toMatchObject({ options: { timeoutMs: 40_000 } });
    expect(parseInvocation(['-timeout', '30000', 'lock'], {})).toMatchObject({ options: DEFAULTS });
    expect(parseInvocation(['ls'], {})).toMatchObject({ options: DEFAULTS });
  });

  it('may have two dashes before the command', () => {
    expect(parseInvocation(['-r', '--', 'ls', '-s', '/'])).toEqual(parseInvocation(['-r', 'ls', '-s', '/']));
  });

  it('has options, then a command with flags of its own', () => {
    expect(
      parseInvocation([
        '-server',
        'a:1,b:2/app',
        '-timeout',
        '5000',
        '-r',
        '-waitforconnection',
        '--json',
        'get',
        '-s',
        '/x',
      ]),
    ).toEqual({
      kind: 'shell',
      options: { connectString: 'a:1,b:2/app', timeoutMs: 5000, canBeReadOnly: true, waitsForConnection: true },
      form: 'json',
      command: ['get', '-s', '/x'],
    });
  });

  it.each([['-h'], ['-help'], ['--help']])('%s asks for help', (word) => {
    expect(parseInvocation([word])).toEqual({ kind: 'help' });
  });

  it.each([['-version'], ['--version']])('%s asks for the version', (word) => {
    expect(parseInvocation([word])).toEqual({ kind: 'version' });
  });

  it('takes the frame limit from where the original has it, unless an option names another', () => {
    const env = { CLIENT_JVMFLAGS: '-Xmx1g -Djute.maxbuffer=2000000', JVMFLAGS: '-Djute.maxbuffer=0x400000' };
    const limitOf = (words: string[], flags: NodeJS.ProcessEnv) => {
      const invocation = parseInvocation(words, flags);
      return invocation.kind === 'shell' ? invocation.options.frameBytesMax : invocation;
    };
    expect(limitOf([], {})).toBeUndefined();
    expect(limitOf([], { CLIENT_JVMFLAGS: env.CLIENT_JVMFLAGS })).toBe(2_000_000);
    expect(limitOf([], env)).toBe(0x400000);
    expect(limitOf(['--frame-bytes-max', '5000'], env)).toBe(5000);
    expect(limitOf([], { JVMFLAGS: '-Djute.maxbuffer=4m' })).toEqual({
      kind: 'refused',
      problem: 'jute.maxbuffer: 4m is not a number of bytes from 1024 on',
    });
  });

  it.each([
    [['-server'], 'Error: no argument found for option -server'],
    [['-timeout'], 'Error: no argument found for option -timeout'],
    [['-timeout', '5s'], '-timeout: 5s is not a number of milliseconds'],
    [['-timeout', '0'], '-timeout: 0 is not a number of milliseconds'],
    [['-timeout', '2147483648'], '-timeout: 2147483648 is not a number of milliseconds'],
    [['-server', 'a:b'], 'connect string "a:b": "a:b" is not host:port'],
    [['-server', 'a/b/'], 'connect string "a/b/": its chroot is an invalid path'],
    [['-client-configuration'], 'Error: no argument found for option -client-configuration'],
    [['-secure'], 'unknown option: -secure'],
  ])('%j is refused: %s', (words, problem) => {
    expect(parseInvocation(words)).toEqual({ kind: 'refused', problem: expect.stringContaining(problem) });
  });
});
