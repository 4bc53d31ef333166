/** A client puts control codes into everything that it can name. Nothing that we write for people repeats them. */
import { expect, it } from 'vitest';
import { connect, ZooKeeper } from 'zookeeper-client-ts';
import { operations } from 'zookeeper-protocol-ts';
import { TextRunLog } from '../../../server/src/node/run-log.ts';
import { askEverything, startWithAdmin } from '../../support/server/admin-surface.fixture.ts';
import { RawConnection } from '../../support/server/raw-connection.ts';

const CODES = 'x\u001b[2K\u009b\u007f\u0007\u202e\u2028\r\nforged\tforged';
/** These are valid in a path. */
const PATH = '/a\u202e\u2066\u2028b';
const UNSAFE = /[^\P{Cc}\n\t]|[\u2028\u2029\p{Bidi_Control}]|[\n\t]forged/u;

it('logs, words, commands and metrics have no control codes of a client, and log lines are short', async () => {
  const logged: string[] = [];
  const note = (line: string) => void logged.push(line);
  const server = await startWithAdmin({
    info: note,
    warn: note,
    error: note,
    logWithFields: (_, line, fields) => [line, ...Object.values(fields)].map(String).forEach(note),
  });
  const { connectString } = server;
  await using client = await connect(connectString);
  await client.addAuth('digest', `${CODES}:password`);
  await client.create(PATH, { mode: 'EPHEMERAL' });
  await client.create('/a\\u202e\\u2066\\u2028b');
  await client.create(`/${'L'.repeat(100_000)}`);
  await client.setACL(PATH, [{ perms: 31, id: { scheme: 'digest', id: `${CODES}:hash` } }]);
  // Our client would refuse the second path.
  const watcher = await RawConnection.open(server.address.port);
  await watcher.connect();
  for (const path of [`${PATH}/child`, `/${CODES}`]) await watcher.call(operations.exists, { path, watch: true });
  for (const scheme of [CODES, 'L'.repeat(900_000)]) {
    await using stranger = new ZooKeeper({ connectString });
    await expect(stranger.addAuth(scheme, '')).rejects.toThrow();
  }

  const answers = await askEverything(server);
  expect([...answers].filter(([, answer]) => UNSAFE.test(answer))).toEqual([]);
  for (const name of ['dump', 'wchc', 'wchp', '/commands/dump']) expect(answers.get(name)).toContain('/a\\u202e');
  expect(JSON.stringify(JSON.parse(answers.get('/commands/dump') ?? ''))).toContain(PATH);
  const series = answers.get('/metrics')?.match(/^write_per_namespace_count\{key="a.*\}/gm);
  expect(new Set(series).size).toBe(2);

  expect(logged.filter((line) => UNSAFE.test(line) || line.includes('\n') || line.length > 4096)).toEqual([]);
  expect(logged).toContainEqual(expect.stringMatching(/ended: .*x\\u001b\[2K/));
  expect(logged).toContainEqual(expect.stringMatching(/\tznode=\/L+\[.*\]L+\t.*result=success$/));
});

it.each(['text', 'json'] as const)("zkserver's own log escapes and cuts lines and fields as %s", (format) => {
  const lines: string[] = [];
  const runLog = new TextRunLog({ format, output: (line) => lines.push(line) > 0 });
  runLog.logWithFields('warn', CODES.repeat(10_000), { path: CODES.repeat(10_000) });
  const written = lines.join('');
  expect(format === 'json' ? Object.values(JSON.parse(written)).join() : written).not.toMatch(UNSAFE);
  expect(written.length).toBeLessThan(8000);
});
