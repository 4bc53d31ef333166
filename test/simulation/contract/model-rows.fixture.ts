/** The rows of models and migrations. */
import { migrate, model, string } from 'zookeeper-recipes-ts';
import { values$ } from 'zookeeper-recipes-ts/rx';
import { lookedUp, loop, once, request, subscription, upkeep, wait } from './kinds.fixture.ts';
import { and, firstFrom, firstOf, PATH, type Row, rowsOf } from './row.fixture.ts';
import type { Stage } from './stage.fixture.ts';

const One = model(PATH, string);
const Each = model('/a/b/{name}', string);

const store = (stage: Stage) => One.at(stage.other).set('x');
const stored = (stage: Stage) => store(stage).then(() => One.at(stage.client));
/** Each write adds one letter. */
const writes = (stage: Stage) => (stage.textAt(PATH) ?? 'x').length - 1;
const hasChild = (children: ReadonlyMap<string, string>) => children.get('c') === 'x';
/** A model's loop ends with its client. */
const watching = { ...loop, sessionOver: subscription.sessionOver };

export const MODEL_ROWS: readonly Row[] = [
  ...rowsOf(
    { make: stored },
    {
      'TypedZnode.get': { kind: request, call: (znode, options) => znode.get(options), gives: 'x' },
      'TypedZnode.read': { kind: request, call: (znode, options) => znode.read(options), gives: { value: 'x' } },
      'TypedZnode.set': {
        kind: request,
        call: (znode, options) => znode.set('xx', options),
        applied: writes,
        opposite: (znode) => znode.set('x'),
      },
      'TypedZnode.set with a version': {
        kind: once(request),
        call: (znode, options) => znode.set('xx', and(options, { version: 0 })),
        applied: writes,
      },
      'TypedZnode.update': {
        kind: once(request),
        call: (znode, options) => znode.update((text) => `${text}x`, options),
        gives: 'xx',
        applied: writes,
        opposite: (znode) => znode.set('x'),
      },
      'TypedZnode.delete': {
        kind: request,
        call: (znode, options) => znode.delete(options),
        applied: (stage) => !stage.has(PATH),
        opposite: (znode) => znode.set('x'),
      },
      'TypedZnode.watch': {
        kind: watching,
        call: async (znode, options, stage) => firstOf(stage, znode.watch(options)),
        gives: 'x',
      },
      'TypedZnode.live': {
        kind: upkeep,
        async call(znode, options) {
          using live = await znode.live(options);
          return live.value;
        },
        gives: 'x',
      },
      values$: { kind: subscription, call: async (znode) => firstFrom(values$(znode)), gives: 'x' },
    },
  ),
  ...rowsOf(
    { make: ({ client }) => One.at(client) },
    {
      'TypedZnode.create': {
        kind: lookedUp(request),
        call: (znode, options) => znode.create('xx', options),
        applied: writes,
        opposite: (znode) => znode.delete(),
      },
      'TypedZnode.update of a missing znode': {
        kind: once(request),
        call: (znode, options) => znode.update((text) => `${text}x`, and(options, { initial: 'x' })),
        gives: 'xx',
        applied: writes,
      },
    },
  ),
  ...rowsOf(
    { make: (stage) => store(stage).then(() => Each.all(stage.client)) },
    {
      'TypedChildren.get': { kind: request, call: (children, options) => children.get(options), gives: hasChild },
      'TypedChildren.watch': {
        kind: watching,
        call: async (children, options, stage) => firstOf(stage, children.watch(options)),
        gives: hasChild,
      },
    },
  ),
  ...rowsOf(
    { make: stored },
    {
      migrate: {
        kind: wait,
        call(znode, options, { client }) {
          const run = async (limit: { signal: AbortSignal }) => [znode.op.set(`${await znode.get(limit)}x`)];
          return migrate(client, '/migrations', [{ name: 'longer', run }], options);
        },
        gives: (names: string[]) => names.join() === 'longer',
        applied: writes,
      },
    },
  ),
];
