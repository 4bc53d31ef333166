/** What users do: write a program, install packages, run commands. */
import { execFile, spawnSync } from 'node:child_process';
import { mkdir, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

export const root = fileURLToPath(new URL('../../..', import.meta.url));

interface RunOptions {
  readonly cwd: string;
  readonly env?: NodeJS.ProcessEnv;
  /** Of another user than this process has. */
  readonly uid?: number | undefined;
}

/** Without what npm has told this process: a user starts with less. The registry may be another one than npm's own. */
export const environment = Object.fromEntries(
  Object.entries(process.env).filter(([name]) => !/^(npm_(?!config_registry)|node_env$|vitest|vite_)/i.test(name)),
);

// npm takes no version that is younger than our lock file, so one commit gets one verdict. The nightly run tries the newest.
// An archive has no history, and takes the newest too.
if (!process.env.NEWEST_TOOLS) {
  const words = ['log', '-1', '--format=%cI', '--', 'package-lock.json'];
  const date = spawnSync('git', words, { cwd: root, encoding: 'utf8' }).stdout?.trim();
  if (date) environment.npm_config_before = date;
}

/** @returns all output of a command. Rejects with it if the command fails. */
export function run(command: string, words: readonly string[], { cwd, env, uid }: RunOptions): Promise<string> {
  return new Promise((resolve, reject) => {
    const options = { cwd, env: { ...environment, ...env }, timeout: 500_000, maxBuffer: 2 ** 26 };
    execFile(command, words, uid === undefined ? options : { ...options, uid, gid: uid }, (error, stdout, stderr) => {
      if (error === null) resolve(stdout + stderr);
      else reject(new Error(`${command} ${words.join(' ')}: ${error.code ?? error.signal}\n${stdout}${stderr}`));
    });
  });
}

export async function write(folder: string, files: Readonly<Record<string, string | object>>): Promise<string> {
  for (const [path, content] of Object.entries(files)) {
    await mkdir(dirname(join(folder, path)), { recursive: true });
    await writeFile(join(folder, path), typeof content === 'string' ? content : JSON.stringify(content));
  }
  return folder;
}

const NAMES = '{ connect, InterProcessMutex, LeaderLatch, NoNodeError }';
export const IMPORTS = `
import ${NAMES} from 'curator-ts';
import { TestingServer } from 'curator-ts/testing';`;
export const REQUIRES = `
const ${NAMES} = require('curator-ts');
const { TestingServer } = require('curator-ts/testing');`;

/** An election, and a lock that a second client doesn't get. The result is {@link RIGHT}. */
export const JOB = `
await using server = await TestingServer.start();
await using client = await connect(server.connectString);
await using rival = await connect(server.connectString);
await using latch = new LeaderLatch(client, '/master').start();
const leadership = await latch.leadership();
const held = await new InterProcessMutex(client, '/lock').acquire();
const refused = await new InterProcessMutex(rival, '/lock').tryAcquire();
const error = await client.getData('/nothing').catch((error) => error);
await held.release();
const result = [leadership.token > 0n, held.token > 0n, refused === undefined, error instanceof NoNodeError].join();
`;
export const RIGHT = 'true,true,true,true';

/** The same program for tools that can't parse `await using`. */
export function withClose(code: string): string {
  const names = [...code.matchAll(/^await using (\w+)/gm)].map(([, name]) => name);
  const closing = names.reverse().map((name) => `await ${name}.close();\n`);
  return code.replaceAll('await using', 'const') + closing.join('');
}

export const inFunction = (code: string): string => `\nasync function main() {${code}}\nmain();\n`;
export const PRINT = 'console.log(result);\n';
