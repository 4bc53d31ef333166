/** Walks all types that `curator-ts` publishes: callbacks, events and signals. Reads what `npm run build` made. */
// @module-tag long
import { globSync, readFileSync } from 'node:fs';
import { basename } from 'node:path';
import { fileURLToPath } from 'node:url';
import ts from 'typescript';
import { expect, it } from 'vitest';

const dist = fileURLToPath(new URL('../../../dist/', import.meta.url));
const ENTRIES = Object.values(JSON.parse(readFileSync(`${dist}../package.json`, 'utf8')).exports).flatMap((entry) =>
  entry.import === undefined ? [] : basename(entry.import, '.js'),
);
const MAIN = `${dist}main.ts`;
const PROGRAM = `
import { type CuratorFramework, DistributedQueue, InterProcessMultiLock, InterProcessMutex, JobQueue, lockManager, LeaderLatch, NodeCache } from './index.js';
declare const client: CuratorFramework;
const [latch, cache, queue] = [new LeaderLatch(client, '/a'), new NodeCache(client, '/b'), new DistributedQueue(client, '/c')];
for (const recipe of [latch, cache]) recipe.on('error', (error) => error);
queue.on('error', (_error, { item }) => item?.length);
// @ts-expect-error
latch.on('leeder', () => {});
// @ts-expect-error
latch.on('leader', (leadership: string) => leadership);
latch.on('notLeader', (held) => {
  // @ts-expect-error
  held.signal.reason.reason === 'LOSST';
});
// @ts-expect-error
(await new InterProcessMultiLock(client, ['/d']).acquire()).signal.reason.nothing;
// @ts-expect-error
await client.withSession(async ({ signal }) => signal.reason.nothing);
const jobs = new JobQueue<string, number>(client, '/e');
import { fromEvent, map, of } from 'rxjs';
const [locks, mutex] = [lockManager(client, '/l'), new InterProcessMutex(client, '/m')];
(await locks.request('a', () => of(1))).toFixed();
(await locks.request('a', async () => of(1))).toFixed();
(await mutex.using(async () => of(1))).toFixed();
(await locks.request('a', { ifAvailable: true }, (lock) => (lock ? Promise.resolve(1) : 'busy'))).toString();
(await locks.request('a', { ifAvailable: true }, (lock) => lock && of(1)))?.toFixed();
(await locks.request<number | null>('a', { ifAvailable: true }, async (lock) => lock && of(1)))?.toFixed();
(await locks.request('a', { ifAvailable: true }, async () => 1))?.toFixed();
// @ts-expect-error
(await locks.request('a', { ifAvailable: true }, () => 1)).toFixed();
// @ts-expect-error
await locks.request('a', { ifAvailable: true }, (lock) => lock.token);
export const viaRequest = <T>(work: () => Promise<T>): Promise<T> => locks.request('a', work);
export const viaUsing = <T>(work: () => T | Promise<T>): Promise<T> => mutex.using(work);
await new InterProcessMultiLock(client, [mutex]).using((owner) => mutex.using(() => 1, { owner }));
jobs.work(({ data }) => of(data.length));
jobs.work(async ({ data }) => (data === '' ? 0 : of(data).pipe(map(({ length }) => length))));
new JobQueue<string, { state: 'sent' | 'refused' }>(client, '/h').work(() => of(1).pipe(map(() => ({ state: 'sent' as const }))));
// @ts-expect-error
jobs.work(({ data }) => of(data));
// @ts-expect-error
jobs.work(async () => of(1, undefined));
import { lead, shards } from './index.js';
for (const source of [client, client.zookeeper, latch, cache, queue, jobs, lead(client, '/f', () => 1), shards(client, '/g', { keys: [] }, () => 1)])
  fromEvent(source, 'error');
export const handles = [lead(client, '/f', () => 1), shards(client, '/g', { keys: [] }, () => 1), jobs.work(() => 1), queue.onMessage(() => 1), client.getState()] as const;
jobs.once('done', (job, result) => job.data?.length === result);
// @ts-expect-error
latch.off('leeder', () => {});
jobs.on('done', (job, result) => job.data?.length === result);
// @ts-expect-error
jobs.on('done', (_job, result: string) => result);
// @ts-expect-error
jobs.on('completed', () => {});
// @ts-expect-error
await jobs.add('', { retryPauseMs: () => 1 });
// @ts-expect-error
await jobs.setSchedule('name', { everyMs: 1 }, '', { key: 'key' });
// @ts-expect-error
await jobs.removeAll('running');

import { bytes, type DeadLetter, type HeldJob, type Job, type JobInfo, type Jsonified, schedule, type Serializer } from './index.js';
import { jobEvents$, messages$, watchJob$ } from './rx.js';
type Same<A, B> = (<X>() => X extends A ? 1 : 2) extends <X>() => X extends B ? 1 : 2 ? true : false;
type Json = string | number | null | Json[] | { [key: string]: Json };
interface Tree { at: Date; children: Tree[] }
interface Mail { readonly to: string; at: Date }
const same: true[] = [] as (
  | Same<Jsonified<Mail>, { readonly to: string; at: string }>
  | Same<Jsonified<{ a?: Date; b: [Date | null, 1]; c: URL[]; d: any; e(): void }>, { a?: string; b: [string | null, 1]; c: string[]; d: any }>
  | Same<Jsonified<Date | string>, string> | Same<Jsonified<{ at: Date | string }>, { at: string }>
  | Same<Jsonified<Tree>['children'][0]['at'], string>
  | Same<Jsonified<Json>, Json> | Same<Jsonified<unknown>, unknown> | Same<Jsonified<any>, any> | Same<Jsonified<void>, void>
  | Same<Jsonified<Buffer>, Buffer> | Same<Jsonified<boolean>, boolean>
)[];
const mails = new JobQueue<Mail, Date>(client, '/n');
const send = async (job: Job<Mail>) => {
  await job.update(job.data);
  await job.update({ ...job.data, at: new Date() });
  job.followUp(mails, job.data);
  // @ts-expect-error
  job.data.at.getTime();
  return new Date(Date.parse(job.data.at));
};
mails.work(send, { deadLetters: new JobQueue<DeadLetter<Mail>>(client, '/o') });
schedule(client, '/s', { everyMs: 1 }, { queue: mails, data: (at) => ({ to: '', at }) });
const texts: (string | undefined)[] = [
  await (await mails.add({ to: '', at: new Date() })).result(),
  await mails.result(''),
  (await mails.getJob(''))?.data?.at,
  (await mails.getJobs('done', { where: ({ data }) => data?.at.endsWith('Z') }))[0]?.result,
  (await mails.getSchedules())[0]?.data?.at,
];
mails.on('done', ({ data }, result) => texts.push(data?.at, result));
for await (const { data } of mails.consume()) texts.push(data.at);
for await (const { data } of mails.watchJob('')) texts.push(data?.at);
for (const jobs$ of [messages$(mails).pipe(map(({ data }) => data.at)), watchJob$(mails, '').pipe(map(({ data }) => data?.at))])
  jobs$.subscribe((at) => texts.push(at));
jobEvents$(mails).subscribe(({ job }) => texts.push(job.data?.at));
declare const serializer: Serializer<Mail>;
const dated = new JobQueue<Mail>(client, '/p', { serializer });
dated.work(({ data }) => data.at.getTime());
dated.work((job: Job<Mail, Mail>) => job.update(job.data));
messages$(dated).subscribe(({ data }) => data.at.getTime());
jobEvents$(dated).subscribe(({ job }) => job.data?.at.getTime());
(await new JobQueue(client, '/q', { serializer }).getJob(''))?.data?.at.getTime();
const raw: JobQueue<Uint8Array> = new JobQueue(client, '/r', { serializer: bytes });
const anyQueues: JobQueue[] = [jobs, mails, dated, raw];
const info: JobInfo<unknown> | undefined = await mails.getJob('');
class Mails extends JobQueue<string> {}
class DatedMails extends JobQueue<Mail, void, Mail> {}
class Counted<T, Result> extends JobQueue<T, Result, Jsonified<T>> {}
class Reminders extends JobQueue<Mail, void, Jsonified<Mail>> {}
if (info instanceof JobQueue) await info.counts();
async function generic<T, Result>(data: T, work: (data: T) => Result, handle: (job: Job<T>) => Result): Promise<Result> {
  const queue: JobQueue<T, Result> = new JobQueue<T, Result>(client, '/t');
  queue.work(handle);
  queue.work(async (job) => {
    await job.update(job.data);
    await job.update(data);
    await queue.add(job.data);
    return work(job.data);
  });
  for await (const job of queue.consume()) await (job satisfies HeldJob<T, Result>).complete(work(job.data));
  return await (await queue.add(data)).result();
}
const idOf = <T extends { id: string }>(job: Job<T>): string => job.data.id;
const withSerializer = <T>(serializer: Serializer<T>): JobQueue<T> => new JobQueue<T>(client, '/u', { serializer });
`;

const service = ts.createLanguageService({
  getCompilationSettings: () => ({
    module: ts.ModuleKind.NodeNext,
    strict: true,
    declaration: true,
    types: ['node'],
    lib: ['lib.esnext.d.ts'],
  }),
  getScriptFileNames: () => [MAIN, ...ENTRIES.map((name) => `${dist}${name}.d.ts`)],
  getScriptVersion: () => '',
  getScriptSnapshot: (file) => ts.ScriptSnapshot.fromString(file === MAIN ? PROGRAM : (ts.sys.readFile(file) ?? '')),
  getCurrentDirectory: () => dist,
  getDefaultLibFileName: ts.getDefaultLibFilePath,
  fileExists: (file) => file === MAIN || ts.sys.fileExists(file),
  readFile: ts.sys.readFile,
});
const program = service.getProgram();
const checker = program.getTypeChecker();

function nodesOf(test) {
  const found = [];
  const visit = (node) => {
    if (test(node)) found.push(node);
    ts.forEachChild(node, visit);
  };
  for (const file of program.getSourceFiles()) if (file.fileName.startsWith(`${dist}commonjs`)) visit(file);
  return found;
}
const placeOf = (node) => `${node.getSourceFile().fileName.slice(dist.length)}: ${node.getText()}`;

it('no callback has to return nothing: only a plain void accepts any result', () => {
  const unions = nodesOf((node) => ts.isUnionTypeNode(node) && ts.isFunctionLike(node.parent));
  expect(unions.length).toBeGreaterThan(20);
  expect(
    unions.filter(({ types }) => types.some(({ kind }) => kind === ts.SyntaxKind.VoidKeyword)).map(placeOf),
  ).toEqual([]);
});

it('the published types have no internal member', () => {
  const files = globSync(`${dist}**/*.d.ts`);
  expect(files.length).toBeGreaterThan(100);
  expect(files.filter((file) => readFileSync(file, 'utf8').includes('@internal'))).toEqual([]);
});

it('no method `on` accepts every event name', () => {
  const methods = nodesOf((node) => ts.isFunctionLike(node) && node.name?.getText() === 'on');
  expect(methods.length).toBeGreaterThan(20);
  const acceptsAll = ({ parameters: [name] }) => {
    const type = checker.getTypeAtLocation(name);
    const parts = type.isUnion() ? type.types : [checker.getBaseConstraintOfType(type) ?? type];
    return parts.some((part) => checker.isTypeAssignableTo(checker.getStringType(), part));
  };
  expect(methods.filter(acceptsAll).map(placeOf)).toEqual([]);
});

it('the compiler refuses a misspelt event or reason, and knows what JSON leaves of a job', () => {
  expect(service.getSemanticDiagnostics(MAIN).map(({ messageText }) => messageText)).toEqual([]);
});

it('a library can export our handles, because their types have public names', () => {
  const [{ text }] = service.getEmitOutput(MAIN, true).outputFiles;
  const names = [...text.matchAll(/import\(".*?"\)\.(\w+)/g)].map(([, name]) => name);
  const exported = checker.getExportsOfModule(checker.getSymbolAtLocation(program.getSourceFile(`${dist}index.d.ts`)));
  expect(names).toContain('LeaderHandle');
  expect(names.filter((name) => !exported.some((each) => each.name === name))).toEqual([]);
});
