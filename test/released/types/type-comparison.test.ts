/** What counts as a break, by small declarations before and after a change. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { compareTypes } from './published-types.ts';

interface Case {
  readonly title: string;
  readonly before: string;
  readonly now: string;
  readonly breaks: readonly string[];
}

const breaking: readonly Case[] = [
  {
    title: 'a function that has another name',
    before: 'export declare function connect(): void;',
    now: 'export declare function join(): void;',
    breaks: ['connect: is no longer exported'],
  },
  {
    title: 'a class that is only a type',
    before: 'export declare class Lock { held: boolean }',
    now: 'declare class Lock { held: boolean } export type { Lock };',
    breaks: ['Lock: is no longer a value'],
  },
  {
    title: 'an option that is gone',
    before:
      'interface Options { timeoutMs?: number; retry?: string } export declare function connect(options?: Options): void;',
    now: 'interface Options { timeoutMs?: number } export declare function connect(options?: Options): void;',
    breaks: ['Options.retry: is gone'],
  },
  {
    title: 'a new type parameter whose default changes a member',
    before: 'export interface Pair { same: string; other: string }',
    now: 'export type Pair<A = string, B = number> = { same: A; other: B };',
    breaks: ['Pair.other: was string, is number'],
  },
  {
    title: 'an option of a type without a name',
    before: 'export declare function get(options: { path: string; watch?: boolean }): void;',
    now: 'export declare function get(options: { path: string }): void;',
    breaks: ['get(options).watch: is gone'],
  },
  {
    title: 'an option that is now required',
    before: 'export interface Options { id?: string } export declare function start(options: Options): void;',
    now: 'export interface Options { id: string } export declare function start(options: Options): void;',
    breaks: ['Options.id: is now required'],
  },
  {
    title: 'an argument of a method that accepts less',
    before: 'export declare class Client { #private; get(path: string | URL): void; }',
    now: 'export declare class Client { #private; get(path: string): void; }',
    breaks: ['Client.get(path): no longer accepts URL'],
  },
  {
    title: 'a word that is no longer accepted',
    before: "export type Mode = 'a' | 'b'; export declare function set(mode: Mode): void;",
    now: "export type Mode = 'a'; export declare function set(mode: Mode): void;",
    breaks: ['Mode: no longer accepts "b"'],
  },
  {
    title: 'an argument more that is required',
    before: 'export declare class Latch { constructor(path: string); }',
    now: 'export declare class Latch { constructor(path: string, id: string); }',
    breaks: ['Latch(id): is new, and required'],
  },
  {
    title: 'an argument less',
    before: 'export declare function release(force?: boolean): void;',
    now: 'export declare function release(): void;',
    breaks: ['release(force): is gone'],
  },
  {
    title: 'a result that may be missing',
    before: 'export declare function get(): Promise<string>;',
    now: 'export declare function get(): Promise<string | undefined>;',
    breaks: ['get(): may now be undefined'],
  },
  {
    title: 'a result without a member, in a class that is reached through another',
    before: 'declare class Lock { #private; token: bigint; } export declare class Client { #private; lock(): Lock }',
    now: 'declare class Lock { #private; } export declare class Client { #private; lock(): Lock }',
    breaks: ['Lock.token: is gone'],
  },
  {
    title: 'a callback that hears less',
    before: 'export declare function on(heard: (path: string, version: number) => void): void;',
    now: 'export declare function on(heard: (path: string) => void): void;',
    breaks: ['on(heard)(version): is gone'],
  },
  {
    title: 'an overload that is gone',
    before: 'export declare function get(path: string): string; export declare function get(id: number): string;',
    now: 'export declare function get(path: string): string;',
    breaks: ['get(id): was number, is string'],
  },
  {
    title: 'a member that can no longer be written',
    before: 'export declare class Cache { size: number }',
    now: 'export declare class Cache { readonly size: number }',
    breaks: ['Cache.size: is now read-only'],
  },
  {
    title: 'a type argument more',
    before: 'export interface Queue<T> { take(): T }',
    now: 'export interface Queue<T, Id> { take(): T; id: Id }',
    breaks: ['Queue: had 1 type arguments, has 2'],
  },
];

const harmless: readonly Omit<Case, 'breaks'>[] = [
  {
    title: 'an argument that programs never could make',
    before: `declare class Link { #private } declare class Client { constructor(parts: { link: Link }); }
      export { Client };`,
    now: `declare class Link { #private } declare class Client { constructor(parts: { link: Link; id: string }); }
      export { Client };`,
  },
  {
    title: 'an argument for a class that only the package makes',
    before: 'declare class Lock { constructor(path: string); } export type { Lock };',
    now: 'declare class Lock { constructor(path: string, id: string); } export type { Lock };',
  },
  {
    title: 'a method more, on a class that programs pass as an argument',
    before:
      'export declare class Client { #private; get(): string } export declare function use(client: Client): void;',
    now: 'export declare class Client { #private; get(): string; set(): void } export declare function use(client: Client): void;',
  },
  {
    title: 'an option more, and an argument more that may be left out',
    before: 'export interface Options { a?: string } export declare function start(options?: Options): void;',
    now: 'export interface Options { a?: string; b?: number } export declare function start(options?: Options, c?: number): void;',
  },
  {
    title: 'an argument that accepts more, and a result that is told more exactly',
    before: 'export declare function get(path: string): string | undefined;',
    now: 'export declare function get(path: string | URL): string;',
  },
  {
    title: 'one more word in a list of words that programs read',
    before: "export declare class Client { #private; readonly state: 'lost' | 'connected' }",
    now: "export declare class Client { #private; readonly state: 'lost' | 'connected' | 'read-only' }",
  },
  {
    title: 'generic types, brands, and types that refer to themselves',
    before: `declare const brand: unique symbol; export type Id = bigint & { readonly [brand]: 'Id' };
      export interface Tree<T> { children: Map<Id, Tree<T>>; map<R>(to: (value: T) => R): Tree<R> }
      export declare class Queue<T> { #private; constructor(items: Tree<T>); self(): this }`,
    now: `declare const brand: unique symbol; export type Id = bigint & { readonly [brand]: 'Id' };
      export interface Tree<T> { children: Map<Id, Tree<T>>; map<R>(to: (value: T) => R): Tree<R> }
      export declare class Queue<T> { #private; constructor(items: Tree<T>); self(): this }`,
  },
];

const cases: readonly Case[] = [...breaking, ...harmless.map((each) => ({ ...each, breaks: [] }))];
const packageOf = (index: number) => `zookeeper-${String.fromCharCode(97 + index)}-ts`;
let folder: string;
let found: readonly string[];

beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), 'type-comparison-'));
  for (const side of ['before', 'now'] as const) {
    cases.forEach((each, index) => {
      const target = join(folder, side, 'node_modules', packageOf(index));
      mkdirSync(target, { recursive: true });
      const manifest = { name: packageOf(index), version: side, exports: { '.': { types: './index.d.ts' } } };
      writeFileSync(join(target, 'package.json'), JSON.stringify(manifest));
      writeFileSync(join(target, 'index.d.ts'), each[side]);
    });
  }
  const breaks = compareTypes(join(folder, 'before'), join(folder, 'now'));
  found = breaks.map(({ name, what }) => `${name}: ${what}`);
});

afterAll(() => rmSync(folder, { recursive: true }));

it.each(cases.map((each, index) => ({ ...each, prefix: `${packageOf(index)} ` })))('$title', ({ prefix, breaks }) => {
  const own = found.filter((each) => each.startsWith(prefix)).map((each) => each.slice(prefix.length));
  expect(own).toEqual(breaks);
});
