import { performance } from 'node:perf_hooks';
import { parentOf } from 'zookeeper-protocol-ts';
import { type SnapshotTree, type Totals, totalsOf } from './snapshot-tree.ts';
import { printAll, type ToolOutput } from './tool-output.ts';

/**
 * Compares the sizes of two trees, level by level or interactively, in the format of Apache ZooKeeper's
 * `SnapshotComparer`. It shows where much was added or removed. `--compare` lists the exact changes.
 */

export interface Comparison {
  /** A znode is shown if its subtree differs by more than `bytes` bytes or `nodes` znodes. */
  readonly bytes: number;
  readonly nodes: number;
  /** Also shows the znodes below these thresholds. */
  readonly isDebug: boolean;
  readonly isInteractive: boolean;
}

/** One of the two trees. */
export class MeasuredTree {
  /** The totals by path. The root's path is empty, as in Apache ZooKeeper's output. */
  readonly totals: ReadonlyMap<string, Totals>;
  /** The paths of each level. */
  readonly levels: readonly (readonly string[])[];
  readonly #seconds: number;

  constructor(tree: SnapshotTree) {
    const startedAt = performance.now();
    const levels: string[][] = [];
    const totals = new Map<string, Totals>();
    for (const [path, own] of totalsOf(tree)) {
      const label = path === '/' ? '' : path;
      totals.set(label, own);
      const depth = label.split('/').length - 1;
      levels[depth] ??= [];
      levels[depth]?.push(label);
    }
    for (const level of levels) level.sort();
    this.totals = totals;
    this.levels = levels;
    this.#seconds = (performance.now() - startedAt) / 1000;
  }

  /** The children of a path; undefined if there is no such znode. */
  childrenOf(path: string): string[] | undefined {
    if (!this.totals.has(path)) return undefined;
    const level = this.levels[path.split('/').length] ?? [];
    return level.filter((each) => parentOf(each) === path);
  }

  get timeLine(): string {
    return `Processed data tree in ${this.#seconds.toFixed(6)} seconds`;
  }

  *lines(): Generator<string> {
    yield `Node count: ${this.totals.size}`;
    yield `Total size: ${this.totals.get('')?.bytes}`;
    yield `Max depth: ${this.levels.length}`;
    for (const [depth, level] of this.levels.entries()) yield `Count of nodes at depth ${depth}: ${level.length}`;
    yield '';
  }
}

export async function compareSizes(
  left: MeasuredTree,
  right: MeasuredTree,
  comparison: Comparison,
  output: ToolOutput,
): Promise<void> {
  const depths = Math.max(left.levels.length, right.levels.length);
  const limits =
    `Printing analysis for nodes difference larger than ${comparison.bytes} bytes ` +
    `or node count difference larger than ${comparison.nodes}.`;
  const printLevel = async (depth: number) => {
    output.print(`Analysis for depth ${depth}`);
    await printAll(differences(left, right, left.levels[depth], right.levels[depth], comparison), output);
  };
  if (!comparison.isInteractive) {
    output.print(limits);
    for (let depth = 0; depth < depths; depth++) await printLevel(depth);
    output.print('All layers compared.');
    return;
  }
  for (let depth = 0; depth < depths;) {
    output.print(`Current depth is ${depth}`);
    const wanted = await output.ask?.(INSTRUCTIONS);
    if (wanted === undefined) return;
    output.print(limits);
    if (wanted === '') {
      await printLevel(depth++);
    } else if (wanted.startsWith('/')) {
      output.print(`Analysis for node ${wanted}`);
      const [before, after] = [left.childrenOf(wanted), right.childrenOf(wanted)];
      if (before === undefined && after === undefined) {
        output.print(`Path ${wanted} is neither found in left tree nor right tree.`);
      } else {
        await printAll(differences(left, right, before, after, comparison), output);
      }
    } else if (!/^[+-]?\d+$/.test(wanted)) {
      output.print(
        `Input ${wanted} is not valid. Depth must be in range [0, ${depths - 1}]. ` +
          "Path must be an absolute path which starts with '/'.",
      );
    } else if (Number(wanted) < 0 || Number(wanted) >= depths) {
      output.print(`Depth must be in range [0, ${depths - 1}]`);
      continue;
    } else {
      depth = Number(wanted);
      await printLevel(depth);
    }
    output.print('');
  }
  output.print('All layers compared.');
}

const INSTRUCTIONS = `- Press enter to move to print current depth layer;
- Type a number to jump to and print all nodes at a given depth;
- Enter an ABSOLUTE path to print the immediate subtree of a node. Path must start with '/'.
`;

function* differences(
  left: MeasuredTree,
  right: MeasuredTree,
  before: readonly string[] = [],
  after: readonly string[] = [],
  { bytes, nodes, isDebug, isInteractive }: Comparison,
): Generator<string> {
  const showsAll = isDebug || isInteractive;
  const isLarge = (totals: Totals) => totals.bytes > bytes || totals.descendants > nodes;
  function* alone(path: string, { totals }: MeasuredTree, side: 'left' | 'right'): Generator<string> {
    const own = totals.get(path) ?? NOTHING;
    const sizes = `Descendant size: ${own.bytes}. Descendant count: ${own.descendants}`;
    if (isLarge(own)) yield `Node ${path} found only in ${side} tree. ${sizes}`;
    else if (showsAll) yield `Filtered ${side} node ${path} of size ${own.bytes}`;
  }
  let [i, j] = [0, 0];
  while (i < before.length || j < after.length) {
    const [was, is] = [before[i], after[j]];
    if (isDebug && was !== undefined && is !== undefined) {
      yield `Comparing ${was} to ${is}`;
      yield was < is ? 'left is less' : was > is ? 'right is less' : 'same';
    }
    if (was !== undefined && (is === undefined || was < is)) {
      yield* alone(was, left, 'left');
      i++;
    } else if (is !== undefined && (was === undefined || is < was)) {
      yield* alone(is, right, 'right');
      j++;
    } else if (was !== undefined) {
      const [one, other] = [left.totals.get(was) ?? NOTHING, right.totals.get(was) ?? NOTHING];
      const delta = { bytes: other.bytes - one.bytes, descendants: other.descendants - one.descendants };
      if (isLarge({ bytes: Math.abs(delta.bytes), descendants: Math.abs(delta.descendants) })) {
        yield `Node ${was} found in both trees. Delta: ${delta.bytes} bytes, ${delta.descendants} descendants`;
      } else if (showsAll) {
        yield `Filtered node ${was} of left size ${one.bytes}, right size ${other.bytes}`;
      }
      i++;
      j++;
    }
  }
}

const NOTHING: Totals = { descendants: 0, bytes: 0 };
