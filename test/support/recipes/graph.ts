/** The graph of `killed-graph.fixture.ts`. Each job's result depends on all its inputs, and on their order. */
import { hash } from 'node:crypto';

export const PATHS = ['/graph/render', '/graph/bind'];
export const LOG = '/graph/log';
const JOBS = 1_000;

const draw = (text: string, below: number) => Number.parseInt(hash('sha1', text).slice(0, 8), 16) % below;

/** For each job the numbers of its inputs. The last one waits for all others. */
export const GRAPH = Array.from({ length: JOBS }, (_, number) =>
  number === JOBS - 1
    ? Array.from({ length: number }, (_, input) => input)
    : Array.from({ length: Math.min(number, draw(`${number}`, 5)) }, (_, at) =>
        Math.max(number - 1 - draw(`${number} ${at}`, 100), 0),
      ),
);

export const queueOf = (number: number) => draw(`queue ${number}`, PATHS.length);
export const combine = (number: number, results: readonly unknown[]) => hash('sha1', [number, ...results].join());
