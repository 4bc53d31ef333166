/**
 * The chart's init container: `node first-start.js PORT HOST...`, with the AdminServer's port and the hosts of all members.
 *
 * An empty volume is either new or lost. The servers run with `db.autocreate=false`, so an empty one doesn't vote unless it
 * finds the file `initialize`. This program creates that file only if all members are empty at the same time.
 *
 * While it waits, it answers the others on the AdminServer's port, first with `empty`, and with `new` once it has the file.
 * It ends when all are `new`, or when it meets a server. So no server of a new ensemble starts before every member has the
 * file, and a member that meets a server without having the file was added later, or has lost its data.
 */
import { closeSync, existsSync, fsyncSync, openSync, readdirSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';

const PAUSE_MS = 250;
const ANSWER_MS_MAX = 5000;

const [port, ...hosts] = process.argv.slice(2);
const dataDir = process.env.ZOO_DATA_DIR;
const nameOf = (host) => host.split('.')[0];
const self = nameOf(hostname());
if (!dataDir || !/^\d+$/.test(port) || !hosts.some((host) => nameOf(host) === self)) {
  console.error(`usage: ZOO_DATA_DIR=FOLDER node first-start.js PORT HOST...; one of the hosts must be ${self}`);
  process.exit(2);
}

const others = hosts.filter((host) => nameOf(host) !== self);
const marker = join(dataDir, 'initialize');
const ownState = () => (existsSync(marker) ? 'new' : 'empty');

// Process 1 ignores a signal that it has no handler for. The code is not 0, because the decision is still open.
process.once('SIGTERM', () => process.exit(143));
console.log(await decide());
process.exit(0);

/** @returns what was decided, for the log */
async function decide() {
  const history = join(dataDir, 'version-2');
  if (existsSync(history) && readdirSync(history).length > 0) return `${dataDir} has been used before`;
  createServer((_, response) => response.writeHead(503).end(`${ownState()} ${self}`)).listen(Number(port));
  let reported = '';
  for (;;) {
    const states = await Promise.all(others.map(stateOf));
    if (states.includes('server') && ownState() === 'empty')
      return 'the ensemble exists: this member votes after it has copied the data from a leader';
    const silent = others.filter((_, index) => states[index] === undefined).join(', ');
    if (silent === '' && ownState() === 'empty') createMarker();
    if (states.includes('server') || states.every((state) => state === 'new'))
      return 'all members were empty: this is a new ensemble';
    if (silent !== '' && silent !== reported)
      console.log(`${dataDir} is empty: waiting for an answer from ${silent}\n${remedy()}`);
    reported = silent;
    await sleep(PAUSE_MS);
  }
}

/** A rolling update waits for this pod to get ready, and this pod waits for the others. So only the operator can replace them. */
function remedy() {
  const [, namespace] = /\.([^.]+)\.svc\./.exec(hosts[0]) ?? [];
  return [
    'If this lasts, `kubectl describe pod` shows why they do not start. If they find no node, set antiAffinity=preferred.',
    'While no pod is ready, an upgrade replaces only the last one. After you have corrected the values, replace them all:',
    `    kubectl ${namespace ? `-n ${namespace} ` : ''}delete pod ${hosts.map(nameOf).join(' ')}`,
  ].join('\n');
}

/** @returns `server`, `empty` or `new`; undefined if the member doesn't answer */
async function stateOf(host) {
  try {
    const response = await fetch(`http://${host}:${port}/ready`, { signal: AbortSignal.timeout(ANSWER_MS_MAX) });
    const text = await response.text();
    if (/^(not )?ready: /.test(text)) return 'server';
    // An outdated DNS record can lead to another pod, which must not answer for this one.
    return ['empty', 'new'].find((state) => text === `${state} ${nameOf(host)}`);
  } catch {
    // The pod or its DNS record doesn't exist yet. The caller asks again.
    return undefined;
  }
}

/** The others rely on the file as soon as they hear `new`, so it must survive a power loss. */
function createMarker() {
  writeFileSync(marker, '');
  const folder = openSync(dataDir, 'r');
  fsyncSync(folder);
  closeSync(folder);
}
