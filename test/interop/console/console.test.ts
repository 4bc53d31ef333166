/** The console in Chromium, on Apache ZooKeeper, with recipes of Java Curator and kazoo. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import { expect, it, onTestFinished } from 'vitest';
import { connect } from 'zookeeper-client-ts';
import { startConsole } from 'zookeeper-console-ts';
import { JobQueue } from 'zookeeper-recipes-ts';
import { startApacheZooKeeper, whyNoApacheZooKeeper, whyNotWithout } from '../../support/apache/apache-zookeeper.ts';
import { card, hasNoBrowser, openPage, press, shows, visit } from '../../support/console/browser.fixture.ts';
import { Caller, kept } from '../../support/console/console.fixture.ts';

const JARS =
  'zookeeper zookeeper-jute curator-client curator-framework curator-recipes curator-x-discovery guava jackson-databind jackson-core jackson-annotations slf4j-api slf4j-nop'
    .split(' ')
    .map((name) => `/usr/share/java/${name}.jar`);

const missing =
  whyNoApacheZooKeeper() ??
  whyNotWithout('the console', [
    ...JARS,
    '/usr/lib/python3/dist-packages/kazoo',
    process.env.CHROMIUM ?? '/usr/bin/chromium',
  ]);
if (missing !== undefined) console.warn(`skipped: ${missing}`);

const source = (name: string) => fileURLToPath(new URL(name, import.meta.url));

/** @returns a function that makes the peer take its next step */
function startPeer(command: string, ...args: string[]): () => void {
  const peer = spawn(command, args, { stdio: ['pipe', 'inherit', 'inherit'] });
  const exited = once(peer, 'exit');
  onTestFinished(async () => {
    peer.kill('SIGKILL');
    await exited;
  });
  return () => peer.stdin.write('\n');
}

it.skipIf(missing !== undefined || hasNoBrowser)(
  'shows the recipes of Curator and kazoo live, and leaves with its last page',
  async () => {
    const server = kept(await startApacheZooKeeper({ config: { maxSessionTimeout: 120_000 } }));
    const { connectString } = server;
    const peers = {
      java: startPeer(
        'java',
        '-XX:TieredStopAtLevel=1',
        '-cp',
        JARS.join(':'),
        source('CuratorRecipes.java'),
        connectString,
      ),
      kazoo: startPeer('/usr/bin/python3', source('kazoo_recipes.py'), connectString),
    };
    const client = kept(await connect(connectString, { connectionTimeoutMs: 60_000 }));
    const { url } = kept(
      await startConsole({ ensembles: [{ name: 'apache', connectString }], roots: ['/java', '/kazoo'] }),
    );
    const page = await openPage(url);
    const main = page.locator('main');
    for (const [name, step] of Object.entries(peers)) {
      const has = (path: string, text: string | RegExp) => shows(card(page, `/${name}/${path}`), text);
      await has('election', /Leader first .*#1 second/);
      await has('mutex', '1 waiting Holder');
      await has('shared', /Holder .* read .*#1 .* write/);
      await has('semaphore', /1 held, 1 waiting/);
      await has('counter', 'Value 42 ');
      await has('barrier', 'Closed');
      await has('step', 'closed, 1 waiting');
      await has('queue', 'Depth 1 ');
      step();
      await has('election', 'Leader second');
      await has('queue', 'Depth 3 ');
      step();
      await has('queue', 'Depth 0 ');
    }
    await shows(card(page, '/java/services/billing'), '192.0.2.1:8080');
    await shows(card(page, '/java/jobs'), 'Depth 1 ');
    await shows(card(page, '/kazoo/jobs'), 'LockingQueue 1 in progress Depth 1 ');
    await shows(main, 'All 19 ');

    // This server keeps one watch mode for a path. The selected znode's stream must not take the card's watch with it.
    await visit(page, 'tree?path=/kazoo/counter');
    await shows(page.locator('pre'), '42');
    await client.setData('/kazoo/counter', '43');
    await shows(main, /Value 43 .*Hex 43/);
    await visit(page, 'recipes');
    await shows(card(page, '/java/jobs'), 'Depth');
    for (const value of ['44', '45']) {
      await client.setData('/kazoo/counter', value);
      await shows(card(page, '/kazoo/counter'), `Value ${value} `);
    }
    await press(page, 'Search the whole tree');
    // The two emptied queues are plain folders now.
    await shows(main, /Searched \/: \d+ znodes, 17 recipes/);
    await visit(page, 'recipe?path=/java/jobs');
    await shows(page.locator('.entries tbody'), /^#0 waiting 00 Binary, 1 B. Added/);
    await visit(page, 'recipe?path=/kazoo/jobs');
    await shows(page.locator('.entries tbody'), /in progress Priority 100 Session 0x\w+ job Added/);
    await kept(new JobQueue(client, '/jobs')).add('mail', { id: 'first' });
    await visit(page, 'recipe?path=/jobs');
    await shows(main, /Waiting 1 .* first "mail" Added/);
    await visit(page, 'ensemble');
    await shows(main, /Version 3\.\d.* standalone .*Watches \d.*Sessions \d.*Disk \d/);
    await visit(page, 'recipe?path=/java/election');
    await shows(main, /second 0x\w+ at 127.0.0.1:\d+/);

    // A server without accounts proves no login.
    await expect(new Caller(url).call('sign-in', { scheme: 'sasl', username: 'bob', password: 'b' })).rejects.toThrow(
      /^(401|503)/,
    );
    // Only the console asks for this session timeout.
    await expect.poll(() => server.ask('cons')).toContain('to=10000,');
    await page.close();
    await expect.poll(() => server.ask('cons')).not.toContain('to=10000,');
  },
);
