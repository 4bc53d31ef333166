/** Every path that we write into settings, and every printed command that has a path or the syntax of a shell. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { readProperties } from 'zookeeper-protocol-ts/internal';
import { read, toFile } from '../../../package/files.js';
import { PARTS } from '../../../package/manifests.js';
import { answerSigns } from '../../../server/src/node/zkserver/signs.ts';
import { readConfig, readZooCfg } from '../../../server/src/node/zkserver/zoo-cfg-file.ts';
import { withDynamicConfigFile } from '../../../server/src/quorum/membership/dynamic-config-files.ts';
import { zkserver } from './folder-tools.fixture.ts';

const before = process.cwd();
beforeEach(() => process.chdir(mkdtempSync(join(tmpdir(), 'other-systems-'))));
afterEach(() => {
  const folder = process.cwd();
  process.chdir(before);
  vi.restoreAllMocks();
  vi.unstubAllEnvs();
  rmSync(folder, { recursive: true });
});

function write(path: string, text = ''): string {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, text);
  return path;
}

/** The warnings at the start of a server in that folder, beside one more file. */
async function signsBeside(folder: string, file: string, text?: string): Promise<string> {
  write(join(folder, file), text);
  const { config } = await readZooCfg(
    write(join(folder, 'zoo.cfg'), 'relativeToConfig=true\ndataDir=own\nclientPort=0'),
  );
  return answerSigns(config, folder).join('\n');
}

/** Each gets a folder, and gives settings whose last value is the file or folder of that name in it. */
const SETTINGS: [what: string, name: string, (folder: string) => Promise<string | undefined>][] = [
  [
    "the operator's properties of setup",
    'operator/ca.pem',
    async (folder) => {
      await zkserver('setup', '--out', folder, 'zk1');
      return readFileSync(join(folder, 'operator/client.properties'), 'utf8');
    },
  ],
  [
    'a zoo.cfg after reconfig',
    'list',
    async (folder) => withDynamicConfigFile(Buffer.from(''), join(folder, 'list'), new Map()).toString(),
  ],
  [
    'the zoo.cfg that stands for flags and variables',
    'data',
    async (folder) =>
      (await readConfig({ file: undefined, flags: { 'data-dir': join(folder, 'data') } })).config.initialConfiguration,
  ],
  [
    'the remedy for a log that is left out',
    'datalog',
    async (folder) => /dataLogDir=.*(?= in )/.exec(await signsBeside(folder, 'datalog/version-2/log.1'))?.[0],
  ],
  [
    'the remedy for a list of members that is left out',
    'zoo.cfg.dynamic',
    async (folder) =>
      /dynamicConfigFile=.*?\.dynamic/.exec(
        await signsBeside(folder, 'zoo.cfg.dynamic', 'server.1=a\nserver.2=b'),
      )?.[0],
  ],
];

describe('a path with backslashes', () => {
  it.each(SETTINGS)('is read back from %s', async (_, name, settingsFor) => {
    const folder = join(realpathSync('.'), String.raw`C\users\tom\new für uns`);
    expect(readProperties((await settingsFor(folder)) ?? '').at(-1)?.value).toBe(join(folder, name));
  });

  it('is escaped wherever a source writes one into a setting, also in the demo and the benchmarks', () => {
    const unescaped = /(Dir|File|[lL]ocation|Path)=\$\{(?!toPropertyValue\()/;
    const files = [...PARTS.map((part) => `${part}/src`), 'examples', 'bench']
      .flatMap((top) => readdirSync(toFile(top), { recursive: true }).map((file) => `${top}/${file}`))
      .filter((file) => /(?<!\.test|\.fixture|\.d)\.ts$/.test(file) && !file.includes('node_modules'));
    // The answer to `conf` is a report in Apache ZooKeeper's format, which nobody reads as settings.
    expect(files.filter((file) => unescaped.test(read(file)))).toEqual(['server/src/admin/four-letter-words.ts']);
  });
});

const commandsIn = (output: string): string[] => output.match(/(?<=^ {5})\S.*/gm) ?? [];
const setup = async (...hosts: string[]) => commandsIn(await zkserver('setup', '--out', "Tom's", ...hosts));

/** Each gives the printed commands. `test/installation/windows.test.ts` runs those of the trial and of print-cmd. */
const COMMANDS: [what: string, () => Promise<string[]>, { linux: string[]; win32: string[] }][] = [
  [
    'the steps of a trial',
    () => setup('localhost'),
    {
      linux: [
        String.raw`npx zkserver initialize --configfile 'Tom'\''s/localhost/zoo.cfg' --myid 1 && ZKCONSOLE_ENABLED=false npx zkserver start 'Tom'\''s/localhost/zoo.cfg'`,
        String.raw`npx zkserver status 'Tom'\''s/localhost/zoo.cfg'`,
        String.raw`node 'Tom'\''s/application/main.mjs'`,
        String.raw`npx zkcli -server localhost:2281 -client-configuration 'Tom'\''s/operator/client.properties' ls /`,
        String.raw`npx zkconsole localhost:2281 --client-configuration 'Tom'\''s/operator/client.properties'`,
      ],
      win32: [
        'set ZKCONSOLE_ENABLED=false',
        `npx zkserver initialize --configfile "Tom's/localhost/zoo.cfg" --myid 1`,
        `npx zkserver start "Tom's/localhost/zoo.cfg"`,
        `npx zkserver status "Tom's/localhost/zoo.cfg"`,
        `node "Tom's/application/main.mjs"`,
        `npx zkcli -server localhost:2281 -client-configuration "Tom's/operator/client.properties" ls /`,
        `npx zkconsole localhost:2281 --client-configuration "Tom's/operator/client.properties"`,
      ],
    },
  ],
  [
    'the steps for other machines',
    async () =>
      (await setup('a', 'b', 'c')).filter((line) => /-t a |zkcli|\/a\W/.test(line) && !line.startsWith('node')),
    {
      linux: [
        String.raw`scp -r 'Tom'\''s/a' a: && ssh -t a sudo sh a/install.sh --new`,
        "ssh -t a 'sudo env PATH=/usr/local/bin:/usr/bin:/bin zkserver status /var/lib/zkserver/zoo.cfg && sudo systemctl start zkserver-backup'",
        String.raw`npx zkcli -server a:2281,b:2281,c:2281 -client-configuration 'Tom'\''s/operator/client.properties' ls /`,
      ],
      win32: [
        `scp -r "Tom's/a" a:`,
        'ssh -t a sudo sh a/install.sh --new',
        'ssh -t a "sudo env PATH=/usr/local/bin:/usr/bin:/bin zkserver status /var/lib/zkserver/zoo.cfg && sudo systemctl start zkserver-backup"',
        `npx zkcli -server "a:2281,b:2281,c:2281" -client-configuration "Tom's/operator/client.properties" ls /`,
      ],
    },
  ],
  [
    'the steps of a renewal',
    () => setup('a').then(() => setup()),
    {
      linux: [String.raw`scp -r 'Tom'\''s/a' a: && ssh -t a sudo sh a/install.sh`],
      win32: [`scp -r "Tom's/a" a:`, 'ssh -t a sudo sh a/install.sh'],
    },
  ],
  [
    'print-cmd',
    async () => (await zkserver('print-cmd', '--data-dir', 'D:\\zk\\')).match(/"start-foreground.*/g) ?? [],
    {
      linux: [String.raw`"start-foreground" "--data-dir=D:\\zk\\" >> "zookeeper.out" 2>&1 < /dev/null`],
      win32: [String.raw`"start-foreground" "--data-dir=D:\zk\\" >> "zookeeper.out" 2>&1 < NUL`],
    },
  ],
];

const pretend = (platform: NodeJS.Platform) => vi.spyOn(process, 'platform', 'get').mockReturnValue(platform);

describe.each(['linux', 'win32'] as const)('the shell of %s', (platform) => {
  it.each(COMMANDS)('gets %s in its syntax', async (_, print, expected) => {
    pretend(platform);
    expect(await print()).toEqual(expected[platform]);
  });
});

it('setup names what cmd and PowerShell do not share', async () => {
  pretend('win32');
  const output = await zkserver('setup', '--out', '100%', 'localhost');
  expect(output).toContain(
    "In PowerShell, it is $env:ZKCONSOLE_ENABLED='false', and in Git Bash export ZKCONSOLE_ENABLED=false\n     set ",
  );
  expect(output).toContain('warning: your shell may expand the % in 100%');
});

it('a POSIX shell expands nothing in what print-cmd prints', async () => {
  const flag = '--data-dir=$HOME/`id`/"a\\';
  mkdirSync(flag.slice('--data-dir='.length), { recursive: true });
  const [words] = /"--data-dir.*(?= >> )/.exec(await zkserver('print-cmd', flag)) ?? [];
  expect(execFileSync('sh', ['-c', `printf %s ${words}`], { encoding: 'utf8' })).toBe(flag);
});
