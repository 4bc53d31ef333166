/**
 * Parses the arguments of `zkcli` (Apache ZooKeeper's `MyCommandOptions`): options, then an optional command. An
 * unknown option is rejected, whereas Apache ZooKeeper silently ignores it.
 */
import { hasCode } from 'zookeeper-client-ts';
import { parseConnectString } from 'zookeeper-client-ts/internal';
import { COMMANDS } from './command-table.ts';
import type { ShellOptions } from './commands/shell-options.ts';
import { readLongOptions } from './long-options.ts';

/** The output format: Apache ZooKeeper's text, one JSON object per line, or bare results. */
export type OutputForm = 'text' | 'json' | 'raw';

export type Invocation =
  /** Runs the given command, or reads commands from the input if there is none. */
  | {
      readonly kind: 'shell';
      readonly options: ShellOptions;
      /** The file of `-client-configuration`. */
      readonly configurationFile: string | undefined;
      readonly form: OutputForm;
      readonly command: readonly string[];
    }
  | { readonly kind: 'help' }
  | { readonly kind: 'version' }
  | { readonly kind: 'refused'; readonly problem: string };

/** @param env where Apache ZooKeeper's shell script finds Java's options: `-Djute.maxbuffer=…` counts here, too */
export function parseInvocation(words: readonly string[], env: NodeJS.ProcessEnv = {}): Invocation {
  let connectString = 'localhost:2181';
  let timeoutMs: number | undefined;
  let canBeReadOnly = false;
  let waitsForConnection = false;
  let form: OutputForm = 'text';
  let frameBytes = maxBufferOf(`${env.CLIENT_JVMFLAGS ?? ''} ${env.JVMFLAGS ?? ''}`);
  let configurationFile: string | undefined;
  /** The one flag of a command that people also put before it. */
  let limit: string[] = [];
  let at = 0;
  for (; at < words.length; at++) {
    const option = words[at] ?? '';
    if (!option.startsWith('-')) break;
    switch (option) {
      case '-server': {
        const value = words[++at];
        if (value === undefined) return withoutValue(option);
        const problem = problemOf(value);
        if (problem !== undefined) return { kind: 'refused', problem };
        connectString = value;
        break;
      }
      case '-timeout': {
        const value = words[++at];
        if (value === undefined) return withoutValue(option);
        timeoutMs = /^\d+$/.test(value) ? Number(value) : 0;
        if (timeoutMs < 1 || timeoutMs > 0x7fff_ffff) {
          return { kind: 'refused', problem: `-timeout: ${value} is not a number of milliseconds` };
        }
        break;
      }
      case '--frame-bytes-max': {
        const value = words[++at];
        if (value === undefined) return withoutValue(option);
        frameBytes = { from: option, value };
        break;
      }
      // Scripts put it before the command. Apache's shell skips it, and still reads options behind it.
      case '--':
        break;
      case '-r':
        canBeReadOnly = true;
        break;
      case '-waitforconnection':
        waitsForConnection = true;
        break;
      case '--json':
        form = 'json';
        break;
      case '--raw':
        form = 'raw';
        break;
      case '-h':
      case '-help':
      case '--help':
        return { kind: 'help' };
      case '-version':
      case '--version':
        return { kind: 'version' };
      case '-client-configuration':
        configurationFile = words[++at];
        if (configurationFile === undefined) return withoutValue(option);
        break;
      default:
        if (limit.length > 0 || !/^--?limit(=|$)/.test(option)) return unknown(option);
        limit = option.includes('=') ? [option] : [option, words[++at] ?? ''];
    }
  }
  const frameBytesMax = frameBytes && toFrameBytes(frameBytes.value);
  if (frameBytes !== undefined && frameBytesMax === undefined) {
    return {
      kind: 'refused',
      problem: `${frameBytes.from}: ${frameBytes.value} is not a number of bytes from 1024 on`,
    };
  }
  const command = COMMANDS.get(words[at] ?? '');
  if (limit[0] !== undefined && !(command?.kind === 'client' && command.flags?.limit)) return unknown(limit[0]);
  const own = readLongOptions([...words.slice(at, at + 1), ...limit, ...words.slice(at + 1)]);
  timeoutMs ??= command?.kind === 'program' ? command.timeoutMs : 30_000;
  const options = { connectString, timeoutMs, canBeReadOnly, waitsForConnection, frameBytesMax };
  return { kind: 'shell', options, configurationFile, form: own.form ?? form, command: own.words };
}

/** As in Java, the last occurrence wins. */
function maxBufferOf(flags: string): { readonly from: string; readonly value: string } | undefined {
  const value = [...flags.matchAll(/(?:^|\s)-Djute\.maxbuffer=(\S+)/g)].at(-1)?.[1];
  return value === undefined ? undefined : { from: 'jute.maxbuffer', value };
}

/** Decimal or hex, as Java reads it. */
export function toFrameBytes(text: string): number | undefined {
  const bytes = /^(\d+|0x[0-9a-f]+)$/i.test(text) ? Number(text) : 0;
  return bytes >= 1024 && bytes <= 0x7fff_ffff ? bytes : undefined;
}

const unknown = (option: string): Invocation => ({ kind: 'refused', problem: `unknown option: ${option}` });

const withoutValue = (option: string): Invocation => ({
  kind: 'refused',
  problem: `Error: no argument found for option ${option}`,
});

function problemOf(connectString: string): string | undefined {
  try {
    parseConnectString(connectString);
    return undefined;
  } catch (error) {
    if (hasCode(error, 'INVALID_CONNECT_STRING')) return error.message;
    throw error;
  }
}
