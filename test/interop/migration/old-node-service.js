/** The service of migration.test.ts on node-zookeeper-client, with the usual hand-written lock. Arguments: connect string, id. */
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import zookeeper from 'node-zookeeper-client';

const [connectString, id] = process.argv.slice(2);
const say = (text) => console.log(`${id} ${text}`);
let isStopping = false;
process.once('SIGTERM', () => {
  isStopping = true;
});

const client = zookeeper.createClient(connectString);
const call = (method, ...args) => promisify(client[method]).apply(client, args);
client.connect();

const join = (prefix) => call('create', prefix, Buffer.from(id), zookeeper.CreateMode.EPHEMERAL_SEQUENTIAL);
/** Sorts whole names, so a contender with another prefix breaks the order. */
const contenders = async (path) => (await call('getChildren', path)).sort().map((name) => `${path}/${name}`);

async function lock() {
  const own = await join('/lock/lock-');
  for (;;) {
    const all = await contenders('/lock');
    if (all[0] === own) return own;
    await new Promise((resolve, reject) => {
      call('exists', all[all.indexOf(own) - 1], resolve).then((stat) => stat ?? resolve(), reject);
    });
  }
}

async function ownerOf(name) {
  try {
    return JSON.parse(await call('getData', `/services/web/${name}`)).owner;
  } catch (error) {
    if (error.code === zookeeper.Exception.NO_NODE) return '';
    throw error;
  }
}

for (const path of ['/services/web', '/leader', '/lock']) await call('mkdirp', path);
await call('create', `/services/web/${id}`, Buffer.from(JSON.stringify({ owner: id })), zookeeper.CreateMode.EPHEMERAL);
say('registered');
const candidate = await join('/leader/n_');
let isLeader = false;
while (!isStopping) {
  if (!isLeader && (await contenders('/leader'))[0] === candidate) {
    isLeader = true;
    say('leads');
  }
  const held = await lock();
  say('locks');
  const owners = await Promise.all((await call('getChildren', '/services/web')).map(ownerOf));
  say(`sees ${owners.join(' ')}`);
  await sleep(20);
  say('unlocks');
  await call('remove', held);
}
if (isLeader) say('resigns');
say('leaves');
client.close();
