/** The manual names every setting, command and tool of Apache ZooKeeper 3.9.5, and the server does what it says. */
import { readdirSync, readFileSync } from 'node:fs';
import { isDeepStrictEqual } from 'node:util';
import { describe, expect, it, vi } from 'vitest';
import { propertiesOfJvmFlags } from 'zookeeper-protocol-ts/internal';
import { BACKUP_COMMANDS, commandLinks, runCommand } from '../../../server/src/admin/commands.ts';
import { fourLetterWordIn } from '../../../server/src/admin/four-letter-words.ts';
import { viewWith } from '../../../server/src/admin/server-view.fixture.ts';
import { parseZooCfg } from '../../../server/src/config/zoo-cfg.ts';
import { COMMANDS } from '../../../shell/src/command-table.ts';
import { page, rows } from '../../support/server/server-manual.fixture.ts';
import * as apache from './zookeeper-3.9.5.fixture.ts';

const at = (path: string): URL => new URL(`../../../${path}`, import.meta.url);

/** The text of the tests in these folders, without those that only parse settings. */
const testsIn = (...folders: string[]): string =>
  folders
    .flatMap((folder) => readdirSync(at(folder), { recursive: true }).map((name) => `${folder}/${name}`))
    .filter((path) => /\.(test|fixture)\.ts$/.test(path) && !/src.config|zookeeper-3\.9\.5/.test(path))
    .map((path) => readFileSync(at(path), 'utf8'))
    .join('\n');

const tests = testsIn(
  'server/src',
  'shell/src',
  'test/unit/server',
  'test/simulation',
  'test/integration',
  'test/interop',
  'test/support',
);
const quoted = (text = ''): string[] => [...text.matchAll(/`(.+?)`/g)].map(([, name]) => name);

const jaasOf = (file: string): string =>
  ['Server', 'QuorumServer', 'QuorumLearner', 'Other']
    .map((name) =>
      file === 'kerberos'
        ? `${name} { com.sun.security.auth.module.Krb5LoginModule required principal="zk/a@R"; };`
        : `${name} { org.apache.zookeeper.server.auth.DigestLoginModule required user_a="${name}" username="a" password="${name}"; };`,
    )
    .join('\n');

/** Parses the settings of a member. */
function parse(settings: readonly string[]) {
  const members = settings.includes('dynamicConfigFile=alone') ? [] : ['server.1=a:1:2', 'server.2=b:1:2'];
  const lines = ['dataDir=/d', 'clientPort=2181', ...members, ...settings.filter((line) => !line.startsWith('-D'))];
  const { config, warnings } = parseZooCfg(lines.join('\n'), {
    ...{ file: 'zoo.cfg', readMyid: () => '1', readDynamicConfig: () => 'server.1=a:1:2', readJaasFile: jaasOf },
    ...{ gssProvider, properties: propertiesOfJvmFlags(settings.join(' ')) },
  });
  return {
    warnings,
    config: { ...config, ensemble: config.ensemble?.text, initialConfiguration: '', systemProperties: '' },
  };
}

const gssProvider = { initiate: vi.fn(), accept: vi.fn() };

/** The names of the options that differ, at any depth. */
function changedOptions(before: object, after: object): string[] {
  return Object.keys({ ...before, ...after }).flatMap((name) => {
    const [was, is] = [Reflect.get(before, name), Reflect.get(after, name)];
    if (isDeepStrictEqual(was, is)) return [];
    return was?.constructor === Object && is?.constructor === Object ? changedOptions(was, is) : [name];
  });
}

/** The names in the three tables of settings, most specific first. */
const listed = ['Supported', 'Refused', 'Ignored']
  .flatMap((verdict) => {
    const section = new RegExp(`### ${verdict} settings\n[^]*?\n#`).exec(page)?.[0] ?? '';
    return [...section.matchAll(/^\|(.*?)\|(.*)\|$/gm)].flatMap(([, names, why]) =>
      quoted(names).map((name) => ({ verdict, name, why: why.trim() })),
    );
  })
  .sort((a, b) => b.name.replace('*', '').length - a.name.replace('*', '').length);

const matches = (name: string, key: string): boolean =>
  name.endsWith('*') ? key.startsWith(name.slice(0, -1)) : name === key.replace(/\.\d+$/, '.N');

const settings = apache.SETTINGS.map((setting) => {
  const key = setting.line.replace(/^-D(zookeeper\.)?|=.*/g, '');
  return { ...setting, key, ...listed.find(({ name }) => matches(name, key)) };
});
const withVerdict = (wanted: string | undefined) => settings.filter(({ verdict }) => verdict === wanted);

describe('the settings', () => {
  it('are all on the page', () => {
    expect(withVerdict(undefined).map(({ key }) => key)).toEqual([]);
    expect(page).toContain(`all ${new Set(settings.map(({ key }) => key)).size} server settings`);
  });

  it.each(withVerdict('Supported'))('$key sets an option, and another test uses it', ({ key, line, context }) => {
    const { config, warnings } = parse([...context, line]);
    const options = changedOptions(parse(context).config, config);
    expect(warnings).toEqual([]);
    expect(options).not.toEqual([]);
    // Both TLS families share their code. An option of one word, such as `type`, would match anything.
    const names = [key.replace('ssl.quorum.', 'ssl.'), ...options.filter((name) => /[A-Z]/.test(name))];
    expect(new RegExp(`\\b(${names.join('|')})'?[=:,]`).test(tests), `a test with ${options}`).toBe(true);
  });

  it.each(withVerdict('Refused'))('$key stops the start, with a reason', ({ key, line, context, why }) => {
    expect(() => parse([...context, line])).toThrow(`: ${key}: `);
    expect(why).toMatch(/^(?!.*later).{15}/);
  });

  it.each(withVerdict('Ignored'))('$key changes nothing, and the run log says why', ({ key, line, context, why }) => {
    const { config, warnings } = parse([...context, line]);
    expect(config).toEqual(parse(context).config);
    expect(warnings).toEqual([expect.stringContaining(`${key}: has no effect`)]);
    expect(warnings[0]).not.toMatch(/does not know|later/);
    expect(why).toMatch(/^(?!.*later).{15}/);
  });
});

const isTested = (name: string): boolean => new RegExp(`['\`/]${name}['\` ?]`).test(tests);
const wordsAfter = (start: string) =>
  new RegExp(`${start}([^.]*)`).exec(page.replaceAll('\n', ' '))?.[1].trim().split(/\s+/);

describe('the page lists, the server knows, and other tests use', () => {
  it('the four-letter words', () => {
    expect(wordsAfter('the same text as Apache:')).toEqual(apache.FOUR_LETTER_WORDS);
    expect(apache.FOUR_LETTER_WORDS.filter((word) => !fourLetterWordIn(Buffer.from(word)) || !isTested(word))).toEqual(
      [],
    );
  });

  it('the commands of the AdminServer', () => {
    const primaries = apache.ADMIN_COMMANDS.map(([name]) => name);
    expect(wordsAfter('Its commands are:')).toEqual(primaries);
    expect(commandLinks('').match(/(?<=>)\w+/g)).toEqual(primaries);
    for (const names of apache.ADMIN_COMMANDS) {
      for (const name of names)
        expect(BACKUP_COMMANDS.get(name) ?? JSON.parse(runCommand(name, new Map(), viewWith())).command).toBe(names[0]);
    }
    expect(apache.ADMIN_COMMANDS.filter((names) => !names.some(isTested))).toEqual([]);
  });

  it('the tools, and the commands of zkServer.sh and zkCli.sh', () => {
    const tools = rows.filter((row) => row["Apache's script"] !== undefined);
    expect(tools.flatMap((row) => quoted(row["Apache's script"])).sort()).toEqual(apache.TOOLS);
    const { bin } = JSON.parse(readFileSync(at('package.json'), 'utf8'));
    for (const [command, ...rest] of tools.map(({ here }) => quoted(here)[0].split(' '))) {
      expect(bin).toHaveProperty(command);
      expect(rest.filter((word) => /^[a-z-]+$/.test(word) && !isTested(word))).toEqual([]);
    }
    const isListed = (name: string) => page.includes(`zkserver ${name}`) || page.includes(`| \`${name}\``);
    expect(apache.SERVER_COMMANDS.filter((name) => !isListed(name) || !isTested(name))).toEqual([]);
    expect(apache.SHELL_COMMANDS.filter((name) => !COMMANDS.has(name) || !isTested(name))).toEqual([]);
  });
});
