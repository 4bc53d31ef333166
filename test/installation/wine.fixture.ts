/** Runs lines of `cmd` under Wine, with the Node for Windows in the folder that `WINDOWS_NODE` names. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { readFile, writeFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { expect } from 'vitest';
import { isSkipped } from '../support/process/needed-programs.fixture.ts';
import { environment } from '../support/process/user.fixture.ts';

const { WINDOWS_NODE = '' } = process.env;
const hasNode = WINDOWS_NODE !== '' && existsSync(join(WINDOWS_NODE, 'node.exe'));

export const lacksWine = isSkipped(
  'Windows',
  ['wine', 'wineserver', 'setarch'],
  hasNode ? undefined : 'WINDOWS_NODE names no folder with node.exe',
);

/** Wine shows the root of this machine as the drive Z. */
export const onDriveZ = (path: string): string => `Z:${resolve(path).replaceAll('/', '\\')}`;

/** One installation of Wine, with its own drive C and its own processes. */
export class Wine {
  /** Where the commands run. Its name has a space, as many on Windows do. */
  readonly project: string;
  readonly #prefix: string;
  #scripts = 0;

  /** @param prefix an empty folder */
  constructor(prefix: string) {
    this.#prefix = prefix;
    this.project = join(prefix, 'drive_c', 'my project');
  }

  async install(): Promise<void> {
    expect(await this.#spawn('wine', ['wineboot', '--init'])).toBe(0);
    // Node refuses the version of Windows that Wine claims by default.
    expect(await this.#spawn('wine', ['winecfg', '-v', 'win10'])).toBe(0);
  }

  /** @returns all output. The last line must succeed. */
  async run(...lines: string[]): Promise<string> {
    const { ended, output } = await this.#begin(lines);
    expect(await ended, `${lines.join('\n')}\n${await output()}`).toBe(0);
    return output();
  }

  /** Leaves the last line running until {@link endAll}. @returns its output, as soon as that matches all patterns */
  async start(lines: readonly string[], ...patterns: RegExp[]): Promise<string> {
    return (await this.follow(lines, ...patterns))();
  }

  /** Like {@link start}. @returns a function that reads all output so far */
  async follow(lines: readonly string[], ...patterns: RegExp[]): Promise<() => Promise<string>> {
    const { output } = await this.#begin(lines);
    for (const pattern of patterns) await expect.poll(output).toMatch(pattern);
    return output;
  }

  /** Ends the processes of this prefix, and no others. */
  async endAll(): Promise<void> {
    // Its exit code only says whether any were left.
    await this.#spawn('wineserver', ['--kill']);
    expect(await this.#spawn('wineserver', ['--wait'])).toBe(0);
  }

  async #begin(lines: readonly string[]): Promise<{ ended: Promise<unknown>; output: () => Promise<string> }> {
    const name = `script-${++this.#scripts}`;
    const path = join(this.project, name);
    await writeFile(`${path}.cmd`, ['@echo off', ...lines, ''].join('\r\n'));
    await writeFile(`${path}.out`, '');
    // cmd must open the streams. Wine can't `fstat` one that a program has inherited from Linux, and Node gets EBADF.
    const ended = this.#spawn('wine', ['cmd', '/c', `${name}.cmd > ${name}.out 2>&1 < NUL`], this.project);
    return { ended, output: async () => (await readFile(`${path}.out`, 'utf8')).replaceAll('\r\n', '\n') };
  }

  async #spawn(program: string, words: readonly string[], cwd = this.#prefix): Promise<unknown> {
    const env = {
      ...environment,
      WINEPREFIX: this.#prefix,
      WINEPATH: onDriveZ(WINDOWS_NODE),
      WINEDEBUG: '-all',
      // Wine would offer to download .NET and a browser, and add entries to the desktop's menu.
      WINEDLLOVERRIDES: 'mscoree,mshtml,winemenubuilder.exe=',
      NODE_COMPILE_CACHE: undefined,
      npm_config_offline: 'true',
      npm_config_update_notifier: 'false',
    };
    // A heap at a random address now and then covers a page that Wine needs. The program then ends without any output.
    const fixed = ['--addr-no-randomize', program, ...words];
    const [code] = await once(spawn('setarch', fixed, { cwd, env, stdio: 'ignore' }), 'exit');
    return code;
  }
}
