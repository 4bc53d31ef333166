/** The rows of `table.js` for Curator's queues. */
import { DATES, die, forEver, HOUR_MS, planned, TRACE, until, upTo } from './tools.js';

const open = (tools, kind = 'DistributedQueue', options = {}) =>
  new tools[kind](tools.client, tools.path, { serializer: tools.string, ...options });

const withUniqueIds = (tools) => open(tools, 'DistributedIdQueue', { uniqueIds: true });
const withErrorPath = (tools) => open(tools, 'DistributedQueue', { errorPath: `${tools.path}-errors` });
const errorsOf = (tools) => open({ ...tools, path: `${tools.path}-errors` });

/** Acknowledges so many messages. @returns what `read` makes of each */
async function take(queue, count, { read = ({ value }) => value, ...options } = {}) {
  const taken = [];
  for await (const message of queue.consume(options)) {
    taken.push(read(message));
    await message.ack();
    if (taken.length === count) return taken;
  }
}

/** The queue gives these values in this order, and then has `left` items. */
async function gives({ expect }, queue, values, left = 0) {
  expect(await take(queue, values.length)).toEqual(values);
  await expect.poll(() => queue.backlog()).toMatchObject({ waiting: left });
}

/** A consumer gets the first item, and its session ends. */
async function crash(tools, options) {
  const client = await tools.connect();
  await new Promise((got) => withErrorPath({ ...tools, client }).onMessage(() => got() ?? forEver(), options));
  await die(client);
}

async function leaveMessage(tools) {
  const queue = withErrorPath(tools);
  // The last exit is reported too.
  queue.on('error', () => undefined);
  for await (const _message of queue.consume({ maxAttempts: 1 })) break;
  await queue.close();
}

const failAlways = (calls) => (value) => {
  calls.push(value);
  throw planned(new Error('not now'));
};

export const QUEUES = {
  'a queue with items of one and of several values': {
    since: 1,
    async write(tools) {
      const queue = open(tools);
      for (const value of ['taken', 'ünïcödé 名前', '']) await queue.put(value);
      await queue.putMulti(['one', 'two', 'three']);
      await queue.put('last');
      await take(queue, 1);
    },
    async soon(tools) {
      const queue = open(tools);
      await queue.put('new');
      await gives(tools, queue, ['ünïcödé 名前', '', 'one', 'two', 'three', 'last', 'new']);
    },
    async later(tools) {
      const values = await take(open(tools), 6, { delivery: 'at-most-once' });
      tools.expect(values).toEqual(['ünïcödé 名前', '', 'one', 'two', 'three', 'last']);
    },
  },

  'an id queue': {
    since: 1,
    async write(tools) {
      const queue = open(tools, 'DistributedIdQueue');
      for (const id of ['z', 'a/b|ü', 'removed', 'a', 'removed']) await queue.put(`of ${id}`, id);
    },
    async soon(tools) {
      const queue = open(tools, 'DistributedIdQueue');
      tools.expect([await queue.remove('removed'), await queue.remove('a/b|ü')]).toEqual([2, 1]);
      await gives(tools, queue, ['of z', 'of a']);
    },
  },

  'a priority queue': {
    since: 1,
    async write(tools) {
      const queue = open(tools, 'DistributedPriorityQueue');
      for (const priority of [17, -(2 ** 31), 2 ** 31 - 1, 0, -1]) await queue.put(`${priority}`, priority);
    },
    async soon(tools) {
      const queue = open(tools, 'DistributedPriorityQueue');
      for (const priority of [17, 16, -2]) await queue.put(`new ${priority}`, priority);
      await gives(tools, queue, ['-2147483648', 'new -2', '-1', '0', 'new 16', '17', 'new 17', '2147483647']);
    },
  },

  'a delay queue': {
    since: 1,
    async write(tools) {
      const queue = open(tools, 'DistributedDelayQueue');
      for (const hours of [1, 0, 3, -1]) await queue.put(`${hours} h`, new Date(+DATES.write + hours * HOUR_MS));
    },
    async soon(tools) {
      const queue = open(tools, 'DistributedDelayQueue');
      await queue.put('now', DATES.soon);
      await gives(tools, queue, ['-1 h', '0 h', 'now'], 2);
    },
    async later(tools) {
      const queue = open(tools, 'DistributedDelayQueue');
      await queue.put('now', DATES.later);
      await gives(tools, queue, ['-1 h', '0 h', '1 h', 'now'], 1);
    },
  },

  'a simple queue': {
    since: 1,
    async write({ SimpleDistributedQueue, client, path }) {
      for (const bytes of [upTo(256), []]) await new SimpleDistributedQueue(client, path).offer(Buffer.from(bytes));
    },
    async soon({ SimpleDistributedQueue, client, path, expect }) {
      const queue = new SimpleDistributedQueue(client, path);
      await queue.offer(Buffer.of(7));
      for (const bytes of [upTo(256), [], [7]]) expect([...(await queue.take())]).toEqual(bytes);
      expect(await queue.peek()).toBeUndefined();
    },
  },

  'a rejected item, and one whose consumer has died': {
    since: 1,
    async write(tools) {
      const queue = withErrorPath(tools);
      for (const value of ['rejected', 'held', 'last']) await queue.put(value);
      for await (const message of queue.consume()) {
        await message.reject();
        break;
      }
      await queue.close();
      await crash(tools);
    },
    async soon(tools) {
      await gives(tools, withErrorPath(tools), ['held', 'last']);
      await gives(tools, errorsOf(tools), ['rejected']);
    },
  },

  'an item that has failed once, and pauses': {
    since: 2,
    async write(tools) {
      const queue = withErrorPath(tools);
      await queue.put('failing');
      queue.onMessage(failAlways([]), { maxAttempts: 2, retryPauseMs: HOUR_MS / 2 });
      await until(() => tools.client.checkExists(`${tools.path}/queue-0000000000`), { version: 1 });
      await queue.close();
    },
    async soon(tools) {
      const queue = withErrorPath(tools);
      await queue.put('passing');
      await gives(tools, queue, ['passing'], 1);
    },
    async later(tools) {
      const calls = [];
      withErrorPath(tools).onMessage(failAlways(calls), { maxAttempts: 2, retryPauseMs: 0 });
      await gives(tools, errorsOf(tools), ['failing']);
      tools.expect(calls).toEqual(['failing']);
    },
  },

  'unique ids': {
    since: 2,
    async write(tools) {
      for (const id of ['a/b', 'c']) await withUniqueIds(tools).put(`of ${id}`, id);
    },
    async soon(tools) {
      const queue = withUniqueIds(tools);
      for (const id of ['a/b', 'c']) await tools.expect(queue.put('again', id)).rejects.toThrow(tools.DuplicateIdError);
      await queue.put('of d', 'd');
      await gives(tools, queue, ['of a/b', 'of c', 'of d']);
    },
  },

  'unique ids that share a name': {
    since: 3,
    async write(tools) {
      for (const id of ['a/b', 'a_b']) await withUniqueIds(tools).put(`of ${id}`, id);
    },
    async soon(tools) {
      const queue = withUniqueIds(tools);
      await tools.expect(queue.put('again', 'a/b')).rejects.toThrow(tools.DuplicateIdError);
      await queue.put('of a|b', 'a|b');
      tools.expect(await queue.remove('a_b')).toBe(1);
      await gives(tools, queue, ['of a/b', 'of a|b']);
    },
  },

  'an item that is marked as unreadable': {
    since: 2,
    async write(tools) {
      await open(tools).put('no JSON');
      const queue = open(tools, 'DistributedQueue', { serializer: tools.json(), maxItems: 1 });
      queue.onMessage(() => undefined);
      await until(() => tools.client.checkExists(`${tools.path}-unreadable`), { numChildren: 1 });
      await queue.close();
    },
    async soon(tools) {
      // Without the mark, the queue would be full.
      await open(tools, 'DistributedQueue', { maxItems: 1 }).put('new', { timeoutMs: 30_000 });
      await gives(tools, open(tools), ['no JSON', 'new']);
    },
  },

  'a traced item': {
    since: 2,
    write: (tools) =>
      open(tools, 'DistributedQueue', { serializer: tools.withTrace(tools.string, () => TRACE) }).put('item'),
    async soon(tools) {
      const queue = open(tools, 'DistributedQueue', { serializer: tools.withTrace(tools.string, () => ({})) });
      tools.expect(await take(queue, 1, { read: ({ value, trace }) => [value, trace] })).toEqual([['item', TRACE]]);
    },
  },

  'an item in which two consumers have died': {
    since: 3,
    async write(tools) {
      for (const value of ['deadly', 'last']) await open(tools).put(value);
      for (const _ of upTo(2)) await crash(tools, { maxCrashes: 5 });
    },
    async soon(tools) {
      const queue = withErrorPath(tools);
      // The move is reported too.
      queue.on('error', () => undefined);
      tools.expect(await take(queue, 1, { maxCrashes: 2 })).toEqual(['last']);
      await gives(tools, errorsOf(tools), ['deadly']);
    },
    async later(tools) {
      tools.expect(await take(withErrorPath(tools), 2, { maxCrashes: 3 })).toEqual(['deadly', 'last']);
    },
  },

  'an item that a loop has left once': {
    since: 6,
    async write(tools) {
      await open(tools).put('item');
      await leaveMessage(tools);
    },
    /** Two exits are free. */
    async soon(tools) {
      await leaveMessage(tools);
      tools.expect(await open(tools).backlog()).toMatchObject({ waiting: 1 });
      const leftAt = performance.now();
      await leaveMessage(tools);
      // The changelog's step: the third exit no longer uses an attempt, but causes a pause.
      if (!('QueueFullError' in tools)) return await gives(tools, errorsOf(tools), ['item']);
      await gives(tools, open(tools), ['item']);
      tools.expect(performance.now() - leftAt).toBeGreaterThan(900);
    },
  },

  'an empty queue that keeps its paths': {
    since: 8,
    async write(tools) {
      const queue = open(tools, 'DistributedQueue', { keepPaths: true });
      await queue.put('taken');
      await take(queue, 1);
    },
    async later(tools) {
      const queue = open(tools, 'DistributedQueue', { keepPaths: true });
      await queue.put('new');
      tools.expect(await take(queue, 1, { read: ({ path }) => path })).toEqual([`${tools.path}/queue-0000000001`]);
    },
  },
};
