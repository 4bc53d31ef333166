/** Walks all places that read text which people write. A new one needs a row here. */

import { createPrivateKey, X509Certificate } from 'node:crypto';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { PassThrough } from 'node:stream';
import { createSecureContext } from 'node:tls';
import { describe, expect, it, onTestFinished } from 'vitest';
import { toError, toPropertyValue } from 'zookeeper-protocol-ts/internal';
import { readKeyStore, readTrustStore } from 'zookeeper-protocol-ts/tls';
import { readPassword, readPemFile } from '../../../console/src/command/settings.ts';
import { Authority } from '../../../server/src/node/setup/authority.ts';
import { readRecord } from '../../../server/src/node/setup/output.ts';
import { readLogin } from '../../../server/src/node/zkserver/backup-download.ts';
import { readZooCfg } from '../../../server/src/node/zkserver/zoo-cfg-file.ts';
import { ClientProperties } from '../../../shell/src/client-properties.ts';
import { readMembers } from '../../../shell/src/commands/ensemble.ts';
import { readClientConfiguration } from '../../../shell/src/read-client-configuration.ts';
import { dataToAdd } from '../../../shell/src/recipes/jobs.ts';
import { pipedLines } from '../../../shell/src/terminal/piped-lines.ts';

const SECRET = 'sésame';
const authority = Authority.create('clients');
const KEY = createPrivateKey(authority.pem);
const CERTIFICATE = String(new X509Certificate(authority.pem));

interface Place {
  readonly title: string;
  /** The file's path in a new folder. */
  readonly name: string;
  readonly text: string;
  /** What begins a comment, if the format has any. */
  readonly comment?: string;
  read(file: string): unknown;
  readonly value: unknown;
  /** The name of the error's class. */
  readonly error: string;
  /** What the message has for the line with `é`. Default: the file. */
  readonly at?: (file: string) => string;
}

const secondLine = (file: string): string => `${file}:2: `;

/** Writes a zoo.cfg and further files beside `file`, and reads them. */
async function configBeside(file: string, lines = '', others: Record<string, string> = {}) {
  const folder = dirname(file);
  const zooCfg = `dataDir=${toPropertyValue(folder)}\nclientPort=1\ninitLimit=1\nsyncLimit=1\n${lines}`;
  for (const [name, text] of Object.entries({ 'zoo.cfg': zooCfg, ...others })) writeFileSync(join(folder, name), text);
  return (await readZooCfg(join(folder, 'zoo.cfg'))).config;
}

const script = (name: string, others: Record<string, string> = {}): Place => ({
  title: `the script ${name}`,
  name,
  text: `ZK_SERVER_HEAP=500\nJVMFLAGS="-Dzookeeper.superUser=${SECRET}"\n`,
  comment: '#',
  read: async (file) => (await configBeside(file, '', others)).systemProperties.get('zookeeper.superUser'),
  value: SECRET,
  error: 'ConfigError',
  at: () => `/${name}:2: `,
});

const PLACES: readonly Place[] = [
  {
    title: 'zoo.cfg',
    name: 'zoo.cfg',
    text: `clientPort=1\ndataDir=/srv/${SECRET}\n`,
    comment: '#',
    read: async (file) => (await readZooCfg(file)).config.dataDir,
    value: `/srv/${SECRET}`,
    error: 'ConfigError',
    at: secondLine,
  },
  {
    title: 'the dynamic file',
    name: 'zoo.cfg.dynamic',
    text: `server.1=a:1:2\nserver.2=${SECRET}:1:2\n`,
    comment: '!',
    read: async (file) =>
      (await configBeside(file, `dynamicConfigFile=${toPropertyValue(file)}`, { myid: '1' })).ensemble?.text,
    value: `server.1=a:1:2:participant\nserver.2=${SECRET}:1:2:participant\nversion=0`,
    error: 'ConfigError',
    at: secondLine,
  },
  {
    title: 'myid',
    name: 'myid',
    text: '12\n',
    read: async (file) => (await configBeside(file, 'server.1=a:1:2\nserver.12=b:1:2')).serverId,
    value: 12,
    error: 'ConfigError',
  },
  script('java.env'),
  script('zookeeper-env.sh'),
  script('environment'),
  script('included.sh', { 'java.env': '. "$ZOOCFGDIR/included.sh"' }),
  {
    title: "the server's JAAS file",
    name: 'jaas.conf',
    text: `Server {\n  M required user_a="${SECRET}";\n};\n`,
    comment: '//',
    read: async (file) =>
      (
        await configBeside(file, '', {
          'java.env': 'JVMFLAGS="-Djava.security.auth.login.config=$ZOOCFGDIR/jaas.conf"',
        })
      ).sasl,
    value: expect.objectContaining({ users: { a: SECRET } }),
    error: 'ConfigError',
    at: () => '/jaas.conf:2: ',
  },
  {
    title: "a store's password file",
    name: 'password',
    text: `${SECRET}\n`,
    read: (passwordPath) => {
      const location = `${passwordPath}.pem`;
      writeFileSync(
        location,
        KEY.export({ type: 'pkcs8', format: 'pem', cipher: 'aes-128-cbc', passphrase: SECRET }) + CERTIFICATE,
      );
      return readKeyStore({ setting: 'ssl.keyStore', location, passwordPath }).cert;
    },
    value: CERTIFICATE,
    error: 'TlsSettingError',
  },
  {
    title: 'a store in PEM',
    name: 'trusted.pem',
    text: CERTIFICATE,
    comment: '#',
    read: (location) => readTrustStore({ setting: 'ssl.trustStore', location }),
    value: [CERTIFICATE],
    error: 'TlsSettingError',
  },
  {
    title: 'the login of zkserver backup',
    name: 'login',
    text: `super:${SECRET}\n`,
    read: readLogin,
    value: `super:${SECRET}`,
    error: 'ToolError',
  },
  {
    title: 'the record of zkserver setup',
    name: 'operator/setup.json',
    text: `{ "format": 1, "hosts": ["a"], "clients": ["${SECRET}"], "hashes": {} }\n`,
    read: (file) => readRecord(dirname(dirname(file)))?.clients,
    value: [SECRET],
    error: 'ToolError',
  },
  {
    title: "a client's properties",
    name: 'client.properties',
    text: `a=1\npassword=${SECRET}\n`,
    comment: '#',
    read: (file) => Object.fromEntries(new ClientProperties(file, {}).values),
    value: { a: '1', password: SECRET },
    error: 'CommandError',
    at: secondLine,
  },
  {
    title: "a client's JAAS file",
    name: 'jaas.conf',
    text: `Client {\n  M required username="a" password="${SECRET}";\n};\n`,
    comment: '//',
    read: async (file) => {
      const env = { CLIENT_JVMFLAGS: `-Djava.security.auth.login.config="${file}"` };
      return (await readClientConfiguration(undefined, env, expect.unreachable)).sasl;
    },
    value: { mechanism: 'DIGEST-MD5', username: 'a', password: SECRET },
    error: 'JaasError',
    at: secondLine,
  },
  {
    title: "zkcli's piped commands",
    name: 'commands',
    text: `ls /\naddauth digest a:${SECRET}\n`,
    read: async (file) => {
      const lines: string[] = [];
      const input = new PassThrough().end(readFileSync(file));
      for await (const line of pipedLines(input, new AbortController().signal)) lines.push(line);
      return lines;
    },
    value: ['ls /', `addauth digest a:${SECRET}`],
    error: 'CommandError',
    at: () => 'standard input, line 2: ',
  },
  {
    title: 'the file of zkcli reconfig',
    name: 'members',
    text: `server.1=a:1:2\nserver.2=${SECRET}:1:2\n`,
    comment: '#',
    read: readMembers,
    value: ['server.1=a:1:2', `server.2=${SECRET}:1:2`],
    error: 'CommandError',
    at: secondLine,
  },
  {
    title: 'the file of zkcli jobs add',
    name: 'job.json',
    text: `"${SECRET}"`,
    read: (file) => dataToAdd({ words: [], flags: new Map([['file', file]]) }, { readInput: undefined }),
    value: Buffer.from(`"${SECRET}"`),
    error: 'CommandError',
  },
  {
    title: "the console's password file",
    name: 'password',
    text: `${SECRET}\n`,
    read: (file) => readPassword({}, file),
    value: SECRET,
    error: 'SettingError',
  },
  {
    title: "the console's certificate and key",
    name: 'console.pem',
    text: authority.pem,
    comment: '#',
    read: (file) => {
      const pem = readPemFile('--tls-cert', file);
      createSecureContext({ cert: pem, key: pem });
      return String(new X509Certificate(pem));
    },
    value: CERTIFICATE,
    error: 'SettingError',
  },
];

/** Every byte but the line ends, and then what only JavaScript takes for a line end. */
const ANY_BYTES = Buffer.concat([
  Uint8Array.from({ length: 256 }, (_, byte) => byte).filter((byte) => byte !== 0x0a && byte !== 0x0d),
  Buffer.from('\u2028"\\'),
]);

describe.each(PLACES)('$title', ({ name, text, comment, read, value, error, at = (file) => file }) => {
  function save(bytes: Buffer | string): string {
    const folder = mkdtempSync(join(tmpdir(), 'text-files-'));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    const file = join(folder, name);
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, bytes);
    return file;
  }

  /** @returns the message */
  async function refusalOf(file: string): Promise<string> {
    const thrown = await (async () => read(file))().then(() => new Error('it was accepted'), toError);
    expect(thrown).toMatchObject({ name: error, message: expect.stringContaining('save the file as UTF-8') });
    expect(thrown.message).not.toMatch(/s.same|\0/);
    return thrown.message;
  }

  it.each([
    ['UTF-8', text],
    ['UTF-8 with a mark and Windows line ends', `\ufeff${text.replaceAll('\n', '\r\n')}`],
  ])('is read in %s', async (_, saved) => {
    expect(await read(save(saved))).toEqual(value);
  });

  if (comment !== undefined)
    it.each(['', '\ufeff'])('may have any bytes in a comment, after %j', async (mark) => {
      const bytes = Buffer.concat([Buffer.from(`${mark}${comment} `), ANY_BYTES, Buffer.from(`\n${text}`)]);
      expect(await read(save(bytes))).toEqual(value);
    });

  if (text.includes(SECRET))
    it('is refused with a value in Latin-1, and the message has the place', async () => {
      const file = save(Buffer.from(text, 'latin1'));
      expect(await refusalOf(file)).toContain(at(file));
    });

  it.each(['\ufeff', '', ...(comment === undefined ? [] : [`${comment} a\n`])])(
    'is refused in UTF-16 of either order, after %j',
    async (start) => {
      const wide = () => Buffer.from(start + text, 'utf16le');
      for (const bytes of [wide(), wide().swap16()]) {
        const file = save(bytes);
        expect(await refusalOf(file)).toContain(at(file).replace(/2: $/, ''));
      }
    },
  );
});
