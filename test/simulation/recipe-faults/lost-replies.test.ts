/**
 * Programs write to the same few znodes, and their connections break while calls are under way. R-OUTCOME: by the servers'
 * log, a call that has resolved was applied once, one that was refused never, and any other once at most.
 */
import { describe, it, vi } from 'vitest';
import { isRetryable, OPEN_ACL, Permission } from 'zookeeper-client-ts';
import { isRefused } from 'zookeeper-client-ts/internal';
import { OpCode, type Txn, type Zxid } from 'zookeeper-protocol-ts';
import { Database } from '../../../server/src/database.ts';
import { type Marks, runSeeds, seeded } from '../../support/simulator/seeds.fixture.ts';
import { type Actor, FAULTS, GaveUp, RecipeWorld } from './recipe-world.fixture.ts';

const file = 'test/simulation/recipe-faults/lost-replies.test.ts';

/** How long the programs use the same names. */
const NAMES_MS = 200;
const CUT_AFTER_MS = [0, 4] as const;

interface Call {
  readonly kind: string;
  /** What only this call can leave in the log. See {@link tracesOf}. */
  readonly trace: string;
  /** It may also resolve because it finds the znodes as it wants them. */
  readonly acceptsState?: boolean;
  readonly isEphemeral?: boolean;
  readonly run: (options: { signal?: AbortSignal }) => Promise<unknown>;
}

interface Outcome extends Call {
  end: 'resolved' | 'refused' | 'unknown';
  isCut: boolean;
}

let serial = 0;

async function drawCall(run: RecipeWorld, actor: Actor): Promise<Call> {
  const { client, name } = actor;
  const number = ++serial;
  const data = `#${number}`;
  const age = Math.floor(run.world.nowMs / NAMES_MS);
  const folder = `/f${Math.floor(age / 4)}`;
  const somePath = () => `${folder}/${age}-${actor.between([1, 2])}`;
  const path = somePath();
  const trace = `${name} ${data}`;
  const read = async () => (await client.checkExists(path)) ?? { version: 0, aversion: 0 };
  const create = (kind: string, at: string, options: object, traits = {}): Call => ({
    kind,
    trace,
    ...traits,
    run: (limit) => client.create(at, { data, parents: true, ...options, ...limit }),
  });
  const remove = (kind: string, at: string, options: object, traits = {}): Call => ({
    kind,
    trace: `${name} delete ${at}`,
    ...traits,
    run: (limit) => client.delete(at, { ...options, ...limit }),
  });
  const write = (kind: string, options: object): Call => ({
    kind,
    trace,
    run: (limit) => client.setData(path, data, { ...options, ...limit }),
  });
  const kinds: (() => Call | Promise<Call>)[] = [
    () => create('create', path, {}),
    () => create('create', path, {}),
    () => create('ephemeral create', path, { mode: 'EPHEMERAL' }, { isEphemeral: true }),
    () => create('orSetData', path, { orSetData: true }),
    () => create('sequential create', `/log${age}/n-`, { mode: 'PERSISTENT_SEQUENTIAL' }),
    () => create('protected create', `/log${age}/n-`, { mode: 'PERSISTENT_SEQUENTIAL', protect: true }),
    () => create('ephemeral create', `/log${age}/n-`, { mode: 'EPHEMERAL_SEQUENTIAL' }, { isEphemeral: true }),
    () => remove('delete', path, {}),
    () => remove('quiet delete', path, { quietly: true, guaranteed: true }, { acceptsState: true }),
    // It accepts that another client has deleted the tree meanwhile.
    () => remove('recursive delete', `/log${age}`, { children: true }, { acceptsState: true }),
    () => write('setData', {}),
    async () => write('setData with a version', { version: (await read()).version }),
    async () => {
      // Rivals write the same data.
      const { version } = await read();
      const count = `#${path}+${version}`;
      const run = (limit) => client.setData(path, count, { version, ...limit });
      return { kind: 'increment', trace: `${name} ${count}`, run };
    },
    async () => {
      const version = actor.chance(0.5) ? -1 : (await read()).aversion;
      const id = `10.0.${number >> 8}.${number & 255}`;
      const acl = [...OPEN_ACL, { perms: Permission.READ, id: { scheme: 'ip', id } }];
      const run = (limit) => client.setACL(path, acl, { version, ...limit });
      return { kind: 'setACL', trace: `${name} ${id}`, run };
    },
    async () => {
      const version = actor.chance(0.5) ? -1 : (await read()).version;
      const second = actor.chance(0.5) ? client.op.setData(somePath(), '') : client.op.create(somePath());
      const ops = [client.op.setData(path, data, { version }), second];
      return { kind: 'transaction', trace, run: (limit) => client.transaction(ops, limit) };
    },
  ];
  return kinds[actor.between([0, kinds.length - 1])]();
}

/** What a transaction has done, without the name of its program. */
function tracesOf(body: Txn['body']): string[] {
  if (body.type === OpCode.multi)
    return body.txns.some(({ type }) => type === OpCode.error) ? [] : body.txns.flatMap(tracesOf);
  if (body.type === OpCode.delete) return [`delete ${body.path}`];
  if (body.type === OpCode.setACL) return body.acl.map(({ id }) => id.id);
  return 'data' in body && body.data ? [Buffer.from(body.data).toString()] : [];
}

/** Records what any server applies. A transaction that a later leader has dropped precedes nothing in the final history. */
function recordLog() {
  const applied = new Map<Zxid, { txn: Txn; previous: Zxid }>();
  const { applyRecord } = Database.prototype;
  const spy = vi.spyOn(Database.prototype, 'applyRecord').mockImplementation(function (record, report) {
    const txn = structuredClone(record.decode());
    applied.set(txn.header.zxid, { txn, previous: this.lastZxid });
    applyRecord.call(this, record, report);
  });
  return {
    *upTo(last: Zxid): Generator<Txn> {
      for (let entry = applied.get(last); entry !== undefined; entry = applied.get(entry.previous)) yield entry.txn;
    },
    [Symbol.dispose]: () => spy.mockRestore(),
  };
}

async function runSeed(seed: number): Promise<Marks> {
  serial = 0;
  using log = recordLog();
  const run = new RecipeWorld({ seed, actors: 3, servers: seed % 2 === 0 ? 3 : 1, workMs: 8000, versionEnds: [] });
  const outcomes = new Map<string, Outcome>();

  async function makeCall(actor: Actor): Promise<void> {
    const call = await drawCall(run, actor);
    if (outcomes.has(call.trace)) return;
    const outcome: Outcome = { ...call, end: 'unknown', isCut: false };
    outcomes.set(call.trace, outcome);
    const cut = () => {
      outcome.isCut = true;
      actor.wire.breakAll();
    };
    const timer = actor.chance(0.1) ? actor.process.clock.after(actor.between(CUT_AFTER_MS), cut) : undefined;
    try {
      await call.run(actor.chance(0.05) ? { signal: actor.abortAfter([0, 20]) } : {});
      outcome.end = 'resolved';
    } catch (error) {
      if (!isRefused(error)) throw error;
      outcome.end = 'refused';
    } finally {
      timer?.cancel();
    }
  }

  async function lane(actor: Actor): Promise<void> {
    while (run.isWorking) {
      await makeCall(actor).catch((error) => {
        if (!isRetryable(error) && !(error instanceof GaveUp) && error.code !== 'PARTLY_DELETED') throw error;
      });
      await actor.pause([0, 40]);
    }
  }

  await run.play(async (actor) => {
    actor.client.on('error', () => run.mark('a guaranteed delete has given up'));
    await Promise.all([lane(actor), lane(actor)]);
  });
  await run.close();

  const sessionsOf = new Map<string, bigint[]>();
  for (const { header, body } of log.upTo(run.server.database.lastZxid)) {
    for (const trace of tracesOf(body)) {
      const key = `${run.ownerOf(header.sessionId)?.name} ${trace}`;
      sessionsOf.set(key, [...(sessionsOf.get(key) ?? []), header.sessionId]);
    }
  }
  for (const { kind, trace, end, isCut, acceptsState, isEphemeral } of outcomes.values()) {
    const sessions = sessionsOf.get(trace) ?? [];
    // The ephemeral of an ended session has gone with it, so each session may have made it once.
    const isUndone = isEphemeral && new Set(sessions).size === sessions.length && run.marks.has('session expired');
    const [min, max] = { resolved: [acceptsState ? 0 : 1, 1], refused: [0, 0], unknown: [0, 1] }[end];
    const isOfOneSession = !isUndone || sessions.every((id) => id === sessions[0] && end !== 'refused');
    if (sessions.length < min || (sessions.length > max && isOfOneSession))
      run.violation(`R-OUTCOME: the ${kind} "${trace}" has ended as ${end}, and was applied ${sessions.length} times`);
    if (isCut) run.mark(`${kind} ${end} after a cut`);
  }
  return run.marks;
}

describe('writes whose replies are lost', () => {
  it('end as the log of the servers has it', seeded(30), async () => {
    const kinds = ['create', 'sequential create', 'delete', 'setData', 'increment', 'setACL', 'transaction'];
    const covers = [
      ...FAULTS,
      'election',
      'ephemeral create resolved after a cut',
      ...kinds.flatMap((kind) => [`${kind} resolved after a cut`, `${kind} unknown after a cut`]),
    ];
    await runSeeds({ name: 'lost replies', file, covers, seeds: 30, run: runSeed });
  });

  it('end as the log has it in one seed', () => runSeed(1).then(() => undefined));
});
