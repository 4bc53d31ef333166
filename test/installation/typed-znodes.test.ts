/** The types of models and serializers, with each schema library, on the oldest and the newest TypeScript. */
import { join } from 'node:path';
import { describe, expect, inject, it } from 'vitest';
import { run, write } from '../support/process/user.fixture.ts';

const folder = inject('folder');

/** Each defines `schema`. Its input differs from its output, because `mode` has a default. */
const SCHEMAS = {
  zod3: `import { z } from 'zod3';
const schema = z.object({ rate: z.number(), mode: z.enum(['fast', 'safe']).default('safe') });`,
  zod4: `import { z } from 'zod';
const schema = z.object({ rate: z.number(), mode: z.enum(['fast', 'safe']).default('safe') });`,
  valibot: `import * as v from 'valibot';
const schema = v.object({ rate: v.number(), mode: v.optional(v.picklist(['fast', 'safe']), 'safe') });`,
  yup: `import * as yup from 'yup';
const schema = yup.object({ rate: yup.number().required(), mode: yup.string().oneOf(['fast', 'safe']).default('safe') });`,
  // Its definitions in strings need TypeScript 5.1.
  arktype: `import { type } from 'arktype';
const schema = type({ rate: type.number, mode: type.enumerated('fast', 'safe').default('safe') });`,
};

const PRELUDE = `
import * as curator from 'curator-ts';
import { json, migrate, model } from 'curator-ts';
import { values$, watch } from 'curator-ts/rx';
import type { Observable } from 'rxjs';

type Same<A, B> = (<X>() => X extends A ? 1 : 2) extends <X>() => X extends B ? 1 : 2 ? true : false;
/** Compiles only if the value has exactly that type. So \`any\` fails. */
const is = <Expected>() => <Actual>(_value: Actual, ..._wrong: Same<Actual, Expected> extends true ? [] : [never]) => {};
`;

const MODELS = `${PRELUDE}
type Value = { rate: number; mode: 'fast' | 'safe' };
export async function main(client: curator.CuratorFramework) {
  is<curator.Serializer<Value>>()(json(schema));
  const Limits = model('/tenants/{tenant}/limits', schema);
  const Workers = model('/regions/{region}/workers/{id}', schema);
  const Single = model('/single', schema);
  const limits = Limits.at(client, { tenant: 'acme' });
  is<Value | undefined>()(await limits.get());
  is<Value | undefined>()((await limits.read())?.value);
  is<Value>()(await limits.update((old) => ({ ...old, rate: old.rate + 1 }), { initial: { rate: 0, mode: 'fast' } }));
  is<AsyncIterable<Value | undefined>>()(limits.watch());
  is<AsyncIterable<Value>>()(limits.watch({ default: { rate: 1, mode: 'fast' } }));
  is<Observable<Value | undefined>>()(values$(limits));
  is<Observable<Value>>()(values$(limits, { default: { rate: 1, mode: 'fast' } }));
  is<Map<string, Value>>()(await Workers.all(client, { region: 'eu' }).get());
  interface Entries extends ReadonlyMap<string, Value> { readonly gap?: boolean }
  const entries$ = values$(model('/{id}', schema).all(client));
  is<Observable<Entries>>()(entries$);
  entries$ satisfies Observable<ReadonlyMap<string, Value>>;
  is<curator.DistributedQueue<Value>>()(new curator.DistributedQueue(client, Single.path(), { serializer: Single }));
  is<curator.NodeCache<Value>>()(new curator.NodeCache(client, limits.path, { serializer: Limits }));
  const shared = new curator.SharedValue(client, limits.path, { rate: 1, mode: 'fast' }, { serializer: Limits });
  is<Value>()(shared.getValue());
  is<string[]>()(await migrate(client, '/m', [{ name: 'a', run: () => [limits.op.create({ rate: 1, mode: 'fast' })] }]));
  // @ts-expect-error the parameters are missing
  Limits.at(client);
  // @ts-expect-error one parameter is missing
  Workers.at(client, { region: 'eu' });
  // @ts-expect-error the parameter is misspelt
  Limits.at(client, { tennant: 'acme' });
  // @ts-expect-error the parameter is misspelt
  Limits.path({ tennant: 'acme' });
  // @ts-expect-error there are no parameters
  Single.at(client, { tenant: 'acme' });
  // @ts-expect-error the parent's parameter is missing
  Workers.all(client);
  // @ts-expect-error the last parameter is the map's key
  Workers.all(client, { region: 'eu', id: 'a' });
  // @ts-expect-error the template does not end in a parameter
  Limits.all(client, { tenant: 'acme' });
  // @ts-expect-error a write takes the schema's output
  await limits.set({ rate: 1 });
  // @ts-expect-error the default has a wrong mode
  values$(limits, { default: { rate: 1, mode: 'slow' } });
}`;

/** Each recipe with the arguments between its path and its options. */
const RECIPES = {
  CuratorCache: '',
  NodeCache: '',
  PathChildrenCache: '',
  TreeCache: '',
  DistributedQueue: '',
  DistributedIdQueue: '',
  DistributedPriorityQueue: '',
  DistributedDelayQueue: '',
  DistributedAtomicValue: '',
  PersistentNode: '',
  PersistentTtlNode: '',
  GroupMember: "'id', ",
  SharedValue: 'any, ',
};

const SERIALIZERS = `${PRELUDE}
declare const client: curator.CuratorFramework;
declare const any: any;
${Object.entries(RECIPES)
  .map(([name, between]) => {
    const make = (type: string, options = '') =>
      `new curator.${name}${type}(client, '/a', ${between}{ ${name === 'PersistentTtlNode' ? 'ttlMs: 1, ' : ''}${options} })`;
    return `${make('<Uint8Array>')};
${make('<{ port: number }>', 'serializer: json()')};
export const generic${name} = <T>(serializer: curator.Serializer<T>) => ${make('<T>', 'serializer')};
// @ts-expect-error bytes have no port
${make('<{ port: number }>')};`;
  })
  .join('\n')}
// @ts-expect-error the data is no bytes
new curator.PersistentNode(client, '/a', { data: { host: 1 } });
// @ts-expect-error the data is no bytes
new curator.PersistentTtlNode(client, '/a', { data: 'text', ttlMs: 1 });
// @ts-expect-error the data is no bytes
new curator.GroupMember(client, '/a', 'id', { data: 'text' });
// @ts-expect-error the seed is no bytes
new curator.SharedValue(client, '/a', { port: 1 }, {});
new curator.DistributedQueue<unknown>(client, '/a');
new curator.CuratorCache<unknown>(client, '/a');
new curator.PersistentNode(client, '/a', { data: Buffer.from('a') });
new curator.SharedValue(client, '/a', Buffer.from('a'));
export const declared = <T>(options: curator.QueueOptions<T>) => new curator.DistributedQueue(client, '/a', options);
const counter = new curator.SharedValue(client, '/a', 0, { serializer: json() });
is<number>()(counter.getValue());
is<Observable<string>>()(watch(client, '/a').values$((node) => node.text(), { default: '' }));
is<Observable<string | undefined>>()(watch(client, '/a').values$((node) => node.text()));
`;

const PROGRAMS = {
  ...Object.fromEntries(Object.entries(SCHEMAS).map(([library, schema]) => [library, `${schema}\n${MODELS}`])),
  'no-serializer': SERIALIZERS,
};

describe.each([
  ['5.0', 'typescript50'],
  ['7', 'typescript7'],
])('TypeScript %s', (_, compiler) => {
  it.each(Object.entries(PROGRAMS))('infers the types, and refuses the mistakes: %s', async (name, main) => {
    const compilerOptions = { target: 'es2022', module: 'nodenext', strict: true, noEmit: true, skipLibCheck: true };
    const cwd = await write(join(folder, `typed-${compiler}-${name}`), {
      'package.json': { private: true, type: 'module' },
      'tsconfig.json': { compilerOptions: { ...compilerOptions, types: ['node'] }, files: ['main.ts'] },
      'main.ts': main,
    });
    const tsc = join(folder, `node_modules/${compiler}/bin/tsc`);
    expect(await run(process.execPath, [tsc, '--pretty', 'false'], { cwd }).catch(String)).toBe('');
  });
});

const WITH_YUP = `
import assert from 'node:assert/strict';
import { connect, JobQueue, json, model } from 'curator-ts';
import { TestingServer } from 'curator-ts/testing';
import * as yup from 'yup';

const server = await TestingServer.start();
const client = await connect(server.connectString);
const item = yup.object({ id: yup.number().required() });
const schema = yup.object({ rate: yup.number().required(), at: yup.date(), items: yup.array(item) });
const limits = model('/limits', schema).at(client);
await limits.set({ rate: 1, at: new Date(5) });
assert.deepEqual(await limits.update((old) => ({ ...old, rate: 2 })), { rate: 2, at: new Date(5) });
await assert.rejects(limits.set({ items: [{}] }), { code: 'INVALID_ARGUMENT', message: /^(?=.*field rate: )(?=.*field items.0.id: )/ });
await assert.rejects(limits.set({ rate: '3' }), /would read another value/);
await client.setData('/limits', '{"rate":"many"}');
await assert.rejects(limits.get(), { code: 'DESERIALIZATION', message: /field rate: / });

const queue = new JobQueue(client, '/jobs', { partitions: 1, serializer: json(yup.lazy(() => item)) });
queue.work(({ data }) => data.id + 1);
assert.equal(await (await queue.add({ id: 1 })).result(), 2);
await assert.rejects(queue.add({}), /field id: /);
await queue.close();

assert.throws(() => json(yup.string()).serialize(null), /cannot be null/);
assert.throws(() => json(yup.number().test(async () => true)).serialize(1), /asynchronous.*return at once/);
assert.throws(() => json(yup.number().test(() => assert.fail('own bug'))).serialize(1), /own bug/);
await client.close();
await server.close();
console.log('right');
`;

it("yup's schemas check writes and reads, although their standard interface is asynchronous", async () => {
  const cwd = await write(join(folder, 'with-yup'), { 'main.mjs': WITH_YUP });
  expect(await run(process.execPath, ['main.mjs'], { cwd })).toBe('right\n');
});
