/** The columns of the table: what happens to a call. Each situation takes its expectation from a clause of the row's kind. */
import type { Direction, FaultKind } from '../../support/simulator/message-faults.ts';
import { BRIEF_MS, Cell, type Contention, PROMPT_MS, RECOVERY_MS } from './cell.fixture.ts';
import type { Clauses, Outcome } from './kinds.fixture.ts';
import { type Options, PATH, type Row } from './row.fixture.ts';
import { SESSION_TIMEOUT_MS, Stage } from './stage.fixture.ts';

const LIMIT_MS = 300;
/** Longer than the limit, and shorter than the session. */
const OUTAGE_MS = 1_500;
/** The server ends the session, and an attempt to take a lock gives up. */
const EXPIRY_MS = 2 * SESSION_TIMEOUT_MS;
const RESULT = ['result'];

export interface Situation {
  readonly name: string;
  /** The situation is absent if this clause of the row's kind is. */
  readonly clause: keyof Clauses;
  /** The situation is absent if the row has no such property. */
  readonly needs?: 'waitsFor' | 'opposite' | 'createsPath';
  /** The situation is absent for other rows. */
  isFor?(row: Row): boolean;
  /** The situation is repeated with this fault at each message of the undisturbed call. */
  readonly atEach?: readonly [Direction, FaultKind];
  play(cell: Cell, allowed: readonly Outcome[]): Promise<void>;
}

/** When something happens to a call. `begin` makes the call, and resolves at that moment. */
interface Moment extends Pick<Situation, 'name' | 'needs' | 'atEach'> {
  begin(cell: Cell, options?: Options): Promise<unknown>;
}

const offline: Moment = {
  name: 'offline before the call',
  begin: (cell, options) => cell.stage.goOffline().then(() => cell.call(options)),
};

const waiting: Moment = {
  name: 'while it waits',
  needs: 'waitsFor',
  begin: async (cell, options) => {
    cell.call(options);
    await cell.stage.sleep(BRIEF_MS);
  },
};

const atEach = (name: string, direction: Direction, fault: FaultKind): Moment => ({
  name,
  atEach: [direction, fault],
  begin: async (cell, options) => {
    cell.call(options);
    await cell.stage.until(() => cell.stage.wire.struck.length > 0, PROMPT_MS);
  },
});

const silent = atEach('a silent server', 'reply', 'one way');
const slow = atEach('a slow server', 'reply', 'slow');
const lostRequest = atEach('a lost request', 'request', 'cut before');
const lostReply = atEach('a lost reply', 'reply', 'cut before');

/** A call may finish before the message that a fault strikes, or without it. */
const orResult = (allowed: readonly Outcome[], { atEach }: Moment) =>
  atEach ? [...new Set([...allowed, 'result'])] : allowed;

const at = (
  moments: readonly Moment[],
  name: string,
  clause: keyof Clauses,
  play: (cell: Cell, allowed: readonly Outcome[], moment: Moment) => Promise<void>,
): Situation[] =>
  moments.map((moment) => ({
    ...moment,
    name: `${name}, ${moment.name}`,
    clause,
    play: (cell, allowed) => play(cell, orResult(allowed, moment), moment),
  }));

/** The call has reached its limit of {@link LIMIT_MS}, or will. */
async function endsAtLimit(cell: Cell, allowed: readonly Outcome[]): Promise<void> {
  await cell.expect(allowed, cell.calledAtMs + LIMIT_MS + PROMPT_MS - cell.stage.nowMs);
  const { outcome = '', atMs = 0 } = cell.settled ?? {};
  if (outcome.endsWith('TIMEOUT') && atMs - cell.calledAtMs < LIMIT_MS - 1) cell.problems.push('timed out early');
}

/** The client has no connection for this time. Then the call gets its turn. */
async function outlasts(
  cell: Cell,
  outageMs: number,
  allowed: readonly Outcome[],
  offlineMsMax = cell.row.kind.offlineMsMax ?? Infinity,
): Promise<void> {
  const { stage } = cell;
  await stage.goOffline();
  const endMs = stage.nowMs + outageMs;
  if (offlineMsMax < outageMs) await cell.expect(allowed, offlineMsMax);
  await stage.sleep(endMs - stage.nowMs);
  stage.heal();
  if (offlineMsMax < outageMs) return;
  if (cell.isBlocked) await stage.sleep(2 * PROMPT_MS);
  cell.unblock();
  await cell.expect(allowed, RECOVERY_MS);
}

/** Three situations for something that ends a call: before it, after it in the same tick, and while it waits. */
function endings(name: string, clause: keyof Clauses, end: (cell: Cell) => unknown): Situation[] {
  const ending = (cell: Cell) => {
    cell.hasEnded = clause !== 'abort';
    return cell.beside(name, () => end(cell));
  };
  const optionsOf = ({ signal }: Cell) => (clause === 'abort' ? { signal } : {});
  return [
    {
      name: `${name}, then the call`,
      clause,
      play: async (cell, allowed) => {
        const ended = ending(cell);
        // A busy client takes calls until it has drained. A closed one also refuses a stream, which would otherwise end.
        const more =
          clause !== 'clientClosed' ? [] : [cell.stage.base.lifecycle === 'STARTED' ? 'result' : 'CLIENT_CLOSED'];
        cell.call(optionsOf(cell));
        await Promise.all([ended, cell.expect([...allowed, ...more], PROMPT_MS)]);
        if (cell.settled?.outcome !== 'result' && !cell.row.outlastsAbort) cell.effects = 0;
      },
    },
    {
      name: `the call, then ${name}`,
      clause,
      play: async (cell, allowed) => {
        cell.call(optionsOf(cell));
        await Promise.all([ending(cell), cell.expect([...allowed, 'result'], PROMPT_MS)]);
      },
    },
    ...at([waiting], name, clause, async (cell, allowed) => {
      await waiting.begin(cell, optionsOf(cell));
      await Promise.all([ending(cell), cell.expect(allowed, PROMPT_MS)]);
    }),
  ];
}

/** What the drain waits for, and how long by default, is the subject of `../stopping`. */
const closeClient = ({ stage }: Cell) => stage.base.close({ timeoutMs: BRIEF_MS });

const opposite = ({ row, subject, stage }: Cell) => row.opposite?.(subject, stage);
const firstCall = ({ row, subject, stage }: Cell) => row.call(subject, {}, stage);

/** Calls of one tick, with and without a connection. The last one is the call or its opposite, and wins. */
function races(name: string, losers: (cell: Cell) => unknown[], effects: 0 | 1): Situation[] {
  return [false, true].map((isOffline) => ({
    name: isOffline ? `${name}, offline` : name,
    clause: 'outage',
    needs: 'opposite',
    play: async (cell, allowed) => {
      if (isOffline) await cell.stage.goOffline();
      // A call that loses may reject.
      const lost = Promise.allSettled(losers(cell));
      cell.call({}, effects === 0 ? async () => opposite(cell) : undefined);
      await (isOffline ? outlasts(cell, OUTAGE_MS, allowed, Infinity) : cell.expect(RESULT, PROMPT_MS));
      await cell.beside('a call that loses', () => lost);
      if (cell.settled?.outcome === 'result') cell.effects = effects;
    },
  }));
}

async function undisturbed(cell: Cell, options: Options): Promise<void> {
  cell.call(options);
  if (cell.isBlocked) await cell.stage.sleep(2 * BRIEF_MS);
  cell.unblock();
  await cell.expect(RESULT, PROMPT_MS);
}

/** The session of a `withSession` ends, and the client gets a new one. */
async function endSession(cell: Cell): Promise<void> {
  cell.hasEnded = true;
  cell.stage.base.zookeeper.abandon();
  await cell.stage.sleep(BRIEF_MS);
}

/** Whether the client's limits end the call. */
const isLikeRequest = ({ kind: { clientLimit } }: Row): boolean =>
  !('absent' in clientLimit) && !clientLimit.includes('result');

/** With its default options, a client gives a request up within this time. */
const RETRIES_MS = 80_000;
/** A few of them are made before the outage is known. */
const LINE = { bursts: 8, calls: 5 };

type LineOutage = 'offline' | 'without replies' | 'offline without options';

const inLine = (outage: LineOutage, clause: keyof Clauses): Situation => ({
  name: `many calls in a line, ${outage}`,
  clause,
  isFor: isLikeRequest,
  play: (cell) => endInTime(cell, outage),
});

/** Calls keep coming, faster than they end. Each must end within the client's limit, counted from its own start. */
async function endInTime(cell: Cell, outage: LineOutage): Promise<void> {
  const { stage, problems } = cell;
  const limitMs = outage === 'offline without options' ? RETRIES_MS : LIMIT_MS;
  const tookMs: number[] = [];
  if (outage === 'without replies') stage.arm('reply', 1, 'one way');
  for (let burst = 0; burst < LINE.bursts; burst++) {
    const calledAtMs = stage.nowMs;
    const onSettled = () => tookMs.push(stage.nowMs - calledAtMs);
    for (let count = 0; count < LINE.calls; count++) (async () => firstCall(cell))().then(onSettled, onSettled);
    if (outage !== 'without replies' && burst === 0) await stage.goOffline();
    await stage.sleep(limitMs / 5);
  }
  const noticedMs = outage === 'without replies' ? SESSION_TIMEOUT_MS : 3 * BRIEF_MS;
  const allowedMs = limitMs + (cell.row.mayTakeLong ? noticedMs : BRIEF_MS);
  await stage.sleep(allowedMs);
  const late = LINE.bursts * LINE.calls - tookMs.filter((ms) => ms <= allowedMs).length;
  if (late > 0) problems.push(`${late} calls did not end in time`);
}

export const SITUATIONS: readonly Situation[] = [
  { name: 'nothing', clause: 'outage', play: (cell) => undisturbed(cell, {}) },
  { name: 'nothing, while it waits', clause: 'outage', needs: 'waitsFor', play: (cell) => undisturbed(cell, {}) },

  { name: 'an ample limit', clause: 'limit', play: (cell) => undisturbed(cell, { timeoutMs: 3_600_000 }) },
  {
    name: 'a number for the options',
    clause: 'limit',
    play: async (cell) => {
      const { bareNumber = 'INVALID_ARGUMENT' } = cell.row.kind;
      if (bareNumber !== 'result') cell.effects = 0;
      cell.call(LIMIT_MS as Options); // The mistake of a program without types.
      await cell.expect([bareNumber], PROMPT_MS);
    },
  },
  ...at([offline, waiting, silent, slow], 'timeoutMs', 'limit', async (cell, allowed, moment) => {
    await moment.begin(cell, { timeoutMs: LIMIT_MS });
    await endsAtLimit(cell, allowed);
  }),
  ...at([offline, waiting, silent], 'a limit of 0', 'limit', async (cell, allowed, moment) => {
    await moment.begin(cell, { timeoutMs: 0 });
    await cell.expect(allowed, moment === waiting ? PROMPT_MS : (cell.row.kind.zeroLimitMsMax ?? 0));
  }).map((situation) => ({ ...situation, isFor: ({ kind }: Row) => kind.zeroLimitMsMax !== undefined })),
  ...at([offline, waiting, lostReply], 'operationTimeoutMs', 'clientLimit', async (cell, allowed, moment) => {
    await moment.begin(cell);
    const { clientLimit } = cell.row.kind;
    if (!('absent' in clientLimit) && clientLimit.includes('result')) return outlasts(cell, OUTAGE_MS, allowed);
    await cell.stage.goOffline();
    await endsAtLimit(cell, allowed);
  }),

  inLine('offline', 'clientLimit'),
  inLine('without replies', 'clientLimit'),
  inLine('offline without options', 'outage'),

  { name: 'a signal that never aborts', clause: 'abort', play: (cell) => undisturbed(cell, { signal: cell.signal }) },
  ...endings('an abort', 'abort', (cell) => cell.abort()),
  ...at([offline, silent, slow], 'an abort', 'abort', async (cell, allowed, moment) => {
    await moment.begin(cell, { signal: cell.signal });
    await cell.stage.sleep(BRIEF_MS);
    cell.abort();
    await cell.expect(allowed, PROMPT_MS);
  }),

  ...at([offline, waiting, lostRequest], 'an outage', 'outage', async (cell, allowed, moment) => {
    await moment.begin(cell);
    await outlasts(cell, OUTAGE_MS, allowed);
  }),
  ...at([lostReply, silent], 'a reconnect', 'outage', async (cell, allowed, moment) => {
    await moment.begin(cell);
    await cell.expect(cell.row.kind.lostReply ?? allowed, RECOVERY_MS);
  }),
  ...at([offline, waiting, lostReply], 'expiry', 'expiry', async (cell, allowed, moment) => {
    cell.hasEnded = true;
    await moment.begin(cell);
    await outlasts(cell, EXPIRY_MS, allowed);
  }),

  ...endings('closing the recipe', 'recipeClosed', ({ row, subject }) => row.close?.(subject)).map((situation) => ({
    ...situation,
    isFor: (row: Row) => row.close !== undefined,
  })),
  ...endings('closing the client', 'clientClosed', closeClient),
  ...at([offline], 'closing the client', 'clientClosed', async (cell, allowed) => {
    cell.hasEnded = true;
    await offline.begin(cell);
    // The drain first tries to give back what the client holds.
    await Promise.all([
      cell.beside('closing the client', () => closeClient(cell)),
      cell.expect(allowed, 2 * PROMPT_MS),
    ]);
  }),

  ...races('the opposite, then the call', (cell) => [opposite(cell)], 1),
  ...races('the call, then the opposite', (cell) => [firstCall(cell)], 0),
  ...races('the opposite and the call, twice', (cell) => [opposite(cell), firstCall(cell), opposite(cell)], 1),
  ...races('the call and the opposite, twice', (cell) => [firstCall(cell), opposite(cell), firstCall(cell)], 0),

  {
    name: 'withSession, after its session',
    clause: 'sessionOver',
    play: async (cell, allowed) => {
      await endSession(cell);
      cell.call();
      await cell.expect(allowed, PROMPT_MS);
      if (cell.settled?.outcome !== 'result') cell.effects = 0;
    },
  },
  ...at([waiting, slow], 'withSession, its session ends', 'sessionOver', async (cell, allowed, moment) => {
    await moment.begin(cell);
    await endSession(cell);
    await cell.expect(allowed, PROMPT_MS);
  }),

  {
    ...atEach('somebody deletes the empty path', 'request', 'slow'),
    clause: 'outage',
    needs: 'createsPath',
    play: async (cell) => {
      await slow.begin(cell);
      for (const path of cell.settled === undefined ? [PATH, '/a/b', '/a'] : []) {
        // It is missing or has children in most steps.
        await cell.stage.other.delete(path).catch(() => undefined);
      }
      await cell.expect(RESULT, 3 * RECOVERY_MS);
    },
  },
];

export const situationsOf = (row: Row): Situation[] =>
  SITUATIONS.filter(
    ({ clause, needs, isFor }) =>
      !('absent' in row.kind[clause]) && (needs === undefined || row[needs] !== undefined) && (isFor?.(row) ?? true),
  );

/** Plays all situations of a row. Resolves to a line for each problem. */
export async function problemsOf(
  row: Row,
  { situations = situationsOf(row), isObserved = false } = {},
): Promise<string[]> {
  const run = { row, isObserved };
  const problems: string[] = [];
  const messages = new Map<Contention, Record<Direction, number>>();
  for (const situation of situations) {
    const report = (where: string, found: readonly string[]) =>
      problems.push(...found.map((each) => `${situation.name}${where}: ${each}`));
    if (situation.atEach === undefined) {
      report('', await play(run, situation, situation.needs === 'waitsFor' || row.alwaysWaits ? 'lasting' : 'free'));
      continue;
    }
    // Every reply of every path is lost once. The other faults take the longest path.
    const isThorough = situation.name === `a reconnect, ${lostReply.name}`;
    const contentions: Contention[] =
      row.waitsFor === undefined ? ['free'] : isThorough ? ['free', 'brief'] : ['brief'];
    for (const contention of contentions) {
      const counts = messages.get(contention) ?? (await countMessages(run, contention));
      messages.set(contention, counts);
      const all = counts[situation.atEach[0]];
      const steps = row.isThin && !isThorough ? Math.min(all, 1) : all;
      for (let step = 1; step <= steps; step++) {
        report(
          ` at message ${step}${contention === 'free' ? '' : ' with a wait'}`,
          await play(run, situation, contention, step),
        );
      }
    }
  }
  return problems;
}

interface Run {
  readonly row: Row;
  readonly isObserved: boolean;
}

async function play(
  { row, isObserved }: Run,
  situation: Situation,
  contention: Contention,
  step = 0,
): Promise<string[]> {
  const stage = new Stage(situation.clause === 'clientLimit' ? LIMIT_MS : undefined, isObserved);
  const cell = new Cell(row, stage, contention);
  const allowed = row.kind[situation.clause];
  if ('absent' in allowed) return [];
  try {
    await stage.run(async () => {
      if (situation.clause === 'sessionOver') await enterSession(stage);
      await cell.setUp();
      if (situation.atEach !== undefined) stage.arm(situation.atEach[0], step, situation.atEach[1]);
      await situation.play(cell, allowed);
      await cell.finish();
    });
  } catch (error) {
    cell.problems.push(String(error));
  }
  return cell.problems;
}

/** Gives the stage the client of a `withSession` whose work never ends. */
function enterSession(stage: Stage): Promise<void> {
  return new Promise((resolve, reject) => {
    const work = ({ client }: Pick<Stage, 'client'>) => {
      stage.client = client;
      resolve();
      return new Promise<never>(() => undefined);
    };
    stage.base.withSession(work).catch(reject);
  });
}

/** How many messages an undisturbed call takes. */
async function countMessages({ row, isObserved }: Run, contention: Contention): Promise<Record<Direction, number>> {
  const stage = new Stage(undefined, isObserved);
  const cell = new Cell(row, stage, contention);
  const counts = { request: 0, reply: 0 };
  await stage.run(async () => {
    await cell.setUp();
    const before = { ...stage.wire.messages };
    cell.call();
    await cell.expect(RESULT, PROMPT_MS);
    await Promise.all(stage.scopes);
    counts.request = stage.wire.messages.request - before.request;
    counts.reply = stage.wire.messages.reply - before.reply;
  });
  return counts;
}
