/** `zkcli jobs`: shows and controls a `JobQueue`, through its public methods. It never creates a queue. */
import { isUtf8 } from 'node:buffer';
import { hasCode } from 'zookeeper-client-ts';
import { counted, factsOf, JOB_STATES, marksJobQueue, messageOf, type Queue } from 'zookeeper-console-ts/internal';
import { decodeText, NOT_UTF8, printable } from 'zookeeper-protocol-ts/internal';
import { bytes, type JobInfo, JobQueue, type JobState } from 'zookeeper-recipes-ts';
import type { Answer, ClientAccess } from '../commands/command.ts';
import { CommandError } from '../commands/command-error.ts';
import type { Arguments } from '../commands/command-line.ts';
import { readData } from '../commands/write.ts';
import { matcherOf, withFilter } from './job-filter.ts';
import { foundAnswer, jobAnswer, listAnswer, schedulesAnswer, statusAnswer } from './job-text.ts';
import { listQueues } from './queues.ts';
import { answerWith, type Call, notThere, type Scope, toCall } from './subcommand.ts';
import { JOBS_SYNTAX } from './usage.ts';

type Name = keyof typeof JOBS_SYNTAX;
type Action = (queue: Queue, signal: AbortSignal) => Promise<Answer>;

const READING: readonly Name[] = ['status', 'list', 'find', 'get', 'schedules'];

export async function runJobs(typed: Arguments, access: ClientAccess): Promise<Answer> {
  const call = toCall('jobs', JOBS_SYNTAX, typed.words.length > 0 ? typed : { ...typed, words: ['/', 'queues'] });
  if (call.name === 'queues') {
    const limit = limitFlag(call);
    return await answerWith(access, (scope) => listQueues(scope, call.path, limit));
  }
  const action = await toAction({ ...call, name: call.name }, access);
  return await answerWith(access, async (scope) => {
    const { client, signal } = scope;
    const queue = new JobQueue(client, call.path, { serializer: bytes });
    try {
      // The queue would create itself at the first write.
      if (!(await isQueue(scope, call.path))) throw notThere('job queue', call.path);
      if (!READING.includes(call.name)) await scope.copyAclOf(call.path);
      return await action(queue, signal);
    } finally {
      await queue.close({ signal });
    }
  });
}

async function isQueue({ client, signal }: Scope, path: string): Promise<boolean> {
  try {
    return marksJobQueue((await client.getData(path, { signal })).data);
  } catch (error) {
    if (hasCode(error, 'NO_NODE')) return false;
    throw error;
  }
}

/** Reads the arguments, before any server is asked. @throws CommandError */
async function toAction(call: Call<Exclude<Name, 'queues'>>, access: ClientAccess): Promise<Action> {
  const {
    path,
    name,
    words: [word = ''],
    flags,
  } = call;
  const page = { offset: wholeFlag(call, 'offset'), limit: wholeFlag(call, 'limit') };
  const matches = matcherOf(name === 'find' ? word : flags.get('match'));
  switch (name) {
    case 'status':
      return async (queue, signal) =>
        statusAnswer(path, await factsOf(queue, signal), await queue.getLimits({ signal }));
    case 'list': {
      const state = toState(word, JOB_STATES);
      return (queue, signal) =>
        withFilter(queue, { matches, states: [state], signal }, async (options) =>
          listAnswer(path, await queue.getJobs(state, { ...page, ...options })),
        );
    }
    case 'find': {
      const limit = limitFlag(call) ?? Number.POSITIVE_INFINITY;
      return (queue, signal) =>
        withFilter(queue, { matches, states: JOB_STATES, signal }, async (options) => {
          let jobs: JobInfo<Uint8Array>[] = [];
          for (const state of JOB_STATES)
            if (jobs.length < limit)
              jobs = jobs.concat(await queue.getJobs(state, { ...options, limit: limit - jobs.length }));
          return foundAnswer(path, jobs, limit);
        });
    }
    case 'get':
      return async (queue, signal) => {
        const job = await queue.getJob(word, { signal });
        if (job === undefined) throw noJob(path, word);
        return jobAnswer(path, job);
      };
    case 'schedules':
      return async (queue, signal) => schedulesAnswer(path, await queue.getSchedules({ ...page, signal }));
    case 'add': {
      const options = {
        id: flags.get('id'),
        key: flags.get('key'),
        priority: wholeFlag(call, 'priority'),
        attempts: wholeFlag(call, 'attempts'),
        delayMs: timeFlag(call, 'delay'),
      };
      const data = await dataToAdd(call, access);
      return async (queue, signal) => {
        const { id, outcome } = await queue.add(data, { ...options, signal });
        const line = outcome === 'ignored' ? `Added nothing: the queue has a job ${id}` : `Added job ${id}`;
        return { out: [line], value: Buffer.from(id), json: { path, id, outcome } };
      };
    }
    case 'retry':
    case 'promote':
    case 'cancel':
    case 'remove':
      return async (queue, signal) => {
        const { done, needs } = EDITS[name];
        if (await queue[name](word, { signal })) return { out: [`${done} job ${word}`], json: { path, id: word } };
        const job = await queue.getJob(word, { signal });
        if (job === undefined) throw noJob(path, word);
        const message = `the state of job ${printable(word)} is ${job.state}, and ${name} needs a job that ${needs}`;
        throw new CommandError(message, { code: 'RECIPE_STATE', path });
      };
    case 'retry-all':
      return (queue, signal) =>
        withFilter(queue, { matches, states: ['failed'], signal }, async (options) =>
          countAnswer(path, 'Retried', await queue.retryAll('failed', options)),
        );
    case 'clean': {
      const state = toState(word, ['waiting', 'delayed', 'dependent', 'failed', 'done']);
      const olderThanMs = timeFlag(call, 'older');
      return (queue, signal) =>
        withFilter(queue, { matches, states: [state], signal }, async (options) =>
          countAnswer(path, 'Removed', await queue.removeAll(state, { olderThanMs, ...options })),
        );
    }
    case 'pause':
    case 'resume':
      return async (queue, signal) => {
        await queue[name]({ signal });
        const isPaused = name === 'pause';
        return { out: [`${isPaused ? 'Paused' : 'Resumed'} ${path}`], json: { path, isPaused } };
      };
  }
}

const EDITS = {
  retry: { done: 'Retried', needs: 'has failed' },
  promote: { done: 'Promoted', needs: 'is delayed' },
  cancel: { done: 'Cancelled', needs: 'has not ended' },
  remove: { done: 'Removed', needs: 'is not running' },
};

const noJob = (path: string, id: string): CommandError =>
  new CommandError(
    `${path} has no job ${printable(id)}${id === 'all' ? '. For all jobs, use retry-all or clean' : ''}`,
    { code: 'JOB_NOT_FOUND', path },
  );

const countAnswer = (path: string, done: string, count: number): Answer => ({
  out: [`${done} ${counted(count, 'job')}`],
  value: Buffer.from(String(count)),
  json: { path, count },
});

/** Workers read JSON unless they have a serializer, so a typing mistake must not become a job. */
export async function dataToAdd(
  { words: [word], flags }: Arguments,
  { readInput }: Pick<ClientAccess, 'readInput'>,
): Promise<Buffer> {
  const file = flags.get('file');
  if ((file === undefined) === (word === undefined)) throw new CommandError('add takes either the data or -file');
  const data = file === undefined ? Buffer.from(word ?? '') : await readData(file, readInput);
  if (flags.has('bytes')) return data;
  const refusal = (why: string) =>
    new CommandError(`the data is not JSON (${printable(why)}). To add it as it is, pass -bytes`);
  if (!isUtf8(data) || data.includes(0)) throw refusal(`${file === '-' ? 'standard input' : file}: ${NOT_UTF8}`);
  const text = decodeText(data);
  try {
    JSON.parse(text);
  } catch (error) {
    throw refusal(messageOf(error));
  }
  return Buffer.from(text);
}

function toState<State extends JobState>(word: string, states: readonly State[]): State {
  const state = states.find((each) => each === word);
  if (state === undefined) throw new CommandError(`the state must be one of ${states.join(', ')}, not ${word}`);
  return state;
}

/** The queue checks its range. */
function wholeFlag({ flags }: Arguments, name: string): number | undefined {
  const text = flags.get(name);
  if (text === undefined) return undefined;
  if (!/^-?\d+$/.test(text)) throw new CommandError(`-${name} takes a whole number, not ${text}`);
  return Number(text);
}

function limitFlag(call: Arguments): number | undefined {
  const limit = wholeFlag(call, 'limit');
  if (limit !== undefined && limit < 1) throw new CommandError(`-limit must be at least 1, not ${limit}`);
  return limit;
}

const UNITS_MS = new Map(Object.entries({ ms: 1, s: 1000, m: 60_000, h: 3_600_000, d: 86_400_000 }));

/** A unit is required: `clean done -older 7` must not remove all but the last 7 ms. */
function timeFlag({ flags }: Arguments, name: string): number | undefined {
  const text = flags.get(name);
  if (text === undefined) return undefined;
  const [, amount, unit = ''] = /^(\d+(?:\.\d+)?)(\w+)$/.exec(text) ?? [];
  const unitMs = UNITS_MS.get(unit);
  if (unitMs === undefined)
    throw new CommandError(`-${name} takes a time such as 500ms, 90s, 10m, 12h or 7d, not ${text}`);
  return Math.round(Number(amount) * unitMs);
}
