/**
 * A command whose process exists before it runs, so that the guard can learn its id first.
 *
 * Node can't pause between fork and exec. So the process begins as a shell, the gate, which waits for a line and then
 * replaces itself with the command. If `zkcli` dies before it sends that line, the command never runs.
 */
import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { accessSync, constants as modes, readdirSync, readFileSync, statSync } from 'node:fs';
import { constants } from 'node:os';
import { Writable } from 'node:stream';
import { ProcessSession } from './process-session.ts';

export class GatedCommand {
  readonly session: ProcessSession;
  /** The exit code of the command itself, as a shell gives it. */
  readonly exitCode: Promise<number>;
  readonly #child: ChildProcess;

  /**
   * The command leads a session. So it can use the terminal through its standard streams, but gets no signals from it.
   * @throws the system's error if the command can't be started
   */
  static async prepare(words: readonly string[], env: NodeJS.ProcessEnv): Promise<GatedCommand> {
    const child = spawnGated(words, env);
    if (child.pid === undefined) throw (await once(child, 'error'))[0];
    return new GatedCommand(child, child.pid);
  }

  private constructor(child: ChildProcess, pid: number) {
    this.#child = child;
    this.session = new ProcessSession({ readdirSync, readFileSync, spawnSync }, pid);
    // Without session ids, a new group can be found only while its parent lives.
    const looks = setInterval(() => this.session.isRunning(), 1000);
    this.exitCode = new Promise<number>((resolve) => {
      child.once('exit', (code, signal) => resolve(signal === null ? Number(code) : 128 + constants.signals[signal]));
    }).finally(() => clearInterval(looks));
    // The pipe fails only if the process has ended, which its exit reports.
    child.stdio[3]?.on('error', () => undefined);
    // A signal is refused if the process belongs to another user by now.
    child.on('error', () => undefined);
  }

  /** Whether the command itself has ended. Its children may still run. */
  get hasExited(): boolean {
    return (this.#child.exitCode ?? this.#child.signalCode) !== null;
  }

  /** Opens the gate, unless it is open. */
  run(): void {
    const gate = this.#child.stdio[3];
    if (gate instanceof Writable && gate.writable) gate.end('\n');
  }

  /** Signals the command without its children. */
  signal(name: NodeJS.Signals): void {
    this.#child.kill(name);
  }
}

function spawnGated(command: readonly string[], env: NodeJS.ProcessEnv): ChildProcess {
  const [file = '', ...words] = command;
  const { PATH = '/usr/bin:/bin' } = env;
  const paths = file.includes('/') ? [file] : PATH.split(':').map((folder) => `${folder || '.'}/${file}`);
  // A command that can't be run needs no gate, and fails with the system's own error.
  if (!paths.some(isProgram) || !isProgram('/bin/sh'))
    return spawn(file, words, { detached: true, stdio: 'inherit', env });
  // `env` would take a file with `=` for a variable.
  const { prefix, variables } = canPack() && !file.includes('=') ? pack(env) : { prefix: [], variables: env };
  return spawn('/bin/sh', ['-c', 'read _ <&3 && exec "$@" 3<&-', 'zkcli', ...prefix, ...command], {
    detached: true,
    stdio: ['inherit', 'inherit', 'inherit', 'pipe'],
    env: variables,
  });
}

/**
 * A shell sets variables such as PWD, and dash drops names such as `log.level`. So each variable passes the gate inside
 * a numbered one, and `env -S` unpacks it. As arguments, the values would show in `ps`.
 */
function pack(env: NodeJS.ProcessEnv): { prefix: [string, ...string[]]; variables: NodeJS.ProcessEnv } {
  const variables = Object.fromEntries(Object.entries(env).map((pair, index) => [`V${index}`, pair.join('=')]));
  const references = Object.keys(variables).map((name) => `\${${name}}`);
  return { prefix: ['/usr/bin/env', '-S', `-i -- ${references.join(' ')}`], variables };
}

/** The `env` of BusyBox has no `-S`. */
function canPack(): boolean {
  const { prefix, variables } = pack({ a: 'b c' });
  const options = { env: variables, encoding: 'utf8', detached: true } as const;
  return spawnSync(prefix[0], prefix.slice(1), options).stdout === 'a=b c\n';
}

function isProgram(path: string): boolean {
  try {
    accessSync(path, modes.X_OK);
    return statSync(path).isFile();
  } catch {
    return false;
  }
}
