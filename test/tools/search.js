/**
 * Searches seeds for failures, for a time or a number of seeds. `seeds.fixture.ts` is the other side.
 *
 * A target is a test file on one kind of server. Each core visits one target after the other, in a Vitest of its own, so a
 * seed that hangs or crashes costs only that visit. The first visit runs one seed of each profile, and so counts them. From
 * then on, the target whose profiles have had the least time is next.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { toFile } from '../../package/files.js';
import { VITEST } from './parts.js';

/** Each visit has a range of its own, so no seed runs twice. */
const SEEDS_OF_VISIT = 10_000;
/** For one profile in one visit. A shorter turn would spend most of its time in Vitest's start. */
const TURN_MS = { min: 1_000, max: 30_000 };
const HANG_MS = 300_000;
const OUTPUT_LINES = 40;

export class Search {
  #targets;
  #options;
  #stopping = new AbortController();
  #failures = 0;
  #startMs = performance.now();

  /**
   * @param runs as in `parts.js`; the `env` of each chooses a kind of server
   * @param options the `first` seed, the limits `count` for each profile and `ms` for all, and `jobs` side by side
   */
  constructor(runs, options) {
    this.#options = { hangMs: HANG_MS, ...options };
    this.#targets = runs
      .flatMap(({ files, ...run }) => files.map((file) => ({ ...run, file, order: Math.random() })))
      // A search that is too short for all targets must not always leave out the same ones.
      .sort((a, b) => a.order - b.order)
      .map((target) => ({ ...target, taken: 0, usedMs: 0, profiles: new Map(), isBroken: false }));
  }

  stop() {
    this.#stopping.abort();
  }

  /** @returns whether all is well */
  async run() {
    const { ms, jobs } = this.#options;
    const timer = Number.isFinite(ms) ? setTimeout(() => this.stop(), ms) : undefined;
    const work = async () => {
      for (let target = this.#next(); target !== undefined; target = this.#next()) await this.#visit(target);
    };
    await Promise.all(Array.from({ length: jobs }, work));
    clearTimeout(timer);
    return this.#summarize();
  }

  #next() {
    if (this.#stopping.signal.aborted) return undefined;
    const open = this.#targets.filter(({ taken, isBroken }) => !isBroken && taken < this.#options.count);
    return open.find(({ taken }) => taken === 0) ?? open.sort((a, b) => meanMsOf(a) - meanMsOf(b))[0];
  }

  /** How many seeds a visit runs at most of each profile, and for how long. */
  #turnOf(target) {
    const { count, ms: allMs, jobs } = this.#options;
    if (Number.isFinite(count)) {
      const seeds = this.#targets.length > jobs ? count : Math.ceil(count / jobs);
      return { seeds: Math.min(seeds, SEEDS_OF_VISIT, count - target.taken), ms: Number.POSITIVE_INFINITY };
    }
    if (target.profiles.size === 0) return { seeds: 1, ms: 0 };
    const shareMs = (allMs * jobs) / sum(this.#targets.map(sizeOf));
    const leftMs = this.#startMs + allMs - performance.now();
    // The last seed of each profile overruns its turn, so some of the share is kept back.
    const ms = Math.min(0.8 * (shareMs - meanMsOf(target)), leftMs / sizeOf(target), TURN_MS.max);
    return { seeds: SEEDS_OF_VISIT, ms: Math.max(ms, TURN_MS.min) };
  }

  async #visit(target) {
    const { seeds, ms } = this.#turnOf(target);
    const { hangMs } = this.#options;
    const first = this.#options.first + target.taken;
    // The time is booked in advance, so that another core prefers another target.
    const bookedMs = Number.isFinite(ms) ? ms * sizeOf(target) : 0;
    const startMs = performance.now();
    target.taken += seeds;
    target.usedMs += bookedMs;
    const env = { ...target.env, SIM_SEED: `${first}`, SIM_SEEDS: `${seeds}`, SIM_SEARCH_MS: `${ms}` };
    const vitest = startVitest(target, env);
    const output = [];
    let [running, isHung, ended] = [undefined, false, 0];
    const watchdog = setTimeout(() => {
      isHung = true;
      vitest.kill();
    }, hangMs);
    this.#stopping.signal.addEventListener('abort', vitest.kill);

    const hasPassed = await vitest.read((line) => {
      if (!line.startsWith('search {')) {
        if (line !== '' && output.push(line) > OUTPUT_LINES) output.shift();
        return;
      }
      const event = parse(line.slice('search '.length));
      if (event === undefined) return;
      watchdog.refresh();
      if (event.kind === 'end') ended++;
      this.#note(target, event, running);
      running = event.kind === 'start' ? event : undefined;
    });

    clearTimeout(watchdog);
    this.#stopping.signal.removeEventListener('abort', vitest.kill);
    target.usedMs += performance.now() - startMs - bookedMs;
    if (!isHung && (this.#stopping.signal.aborted || (hasPassed && ended > 0))) return;
    target.isBroken = ended === 0;
    const what = isHung ? `nothing has ended for ${hangMs / 1_000} s` : ['Vitest printed:', ...output].join('\n');
    // Without a running seed, only the whole visit can be repeated.
    const variables = Object.entries(env).map(([name, value]) => `${name}=${value}`);
    const replay = `${variables.join(' ')} npx vitest run ${target.file} --tagsFilter=seeds`;
    this.#fail(titleOf(target, running?.name), what, running?.replay ?? replay);
  }

  #note(target, { kind, name, covers, seedsCovering, marks, error }, started) {
    if (!target.profiles.has(name)) target.profiles.set(name, { covers, seedsCovering, seeds: 0, met: new Map() });
    if (kind === 'start') return;
    const profile = target.profiles.get(name);
    profile.seeds++;
    for (const [mark, count] of marks) profile.met.set(mark, (profile.met.get(mark) ?? 0) + count);
    if (error !== undefined) this.#fail(titleOf(target, name), `seed ${started.seed}: ${error}`, started.replay);
  }

  #fail(title, what, replay) {
    this.#failures++;
    console.log(`FAILED ${title}: ${what}\n  replay: ${replay}`);
  }

  #summarize() {
    const { count, first, showsMarks } = this.#options;
    const rows = this.#targets
      .flatMap((target) =>
        [...target.profiles].map(([name, profile]) => ({ title: titleOf(target, name), ...profile })),
      )
      .filter(({ seeds }) => seeds > 0)
      .sort((a, b) => a.title.localeCompare(b.title));
    let isCovered = true;
    for (const { title, seeds, met, covers, seedsCovering } of rows) {
      console.log(`${String(seeds).padStart(7)}  ${title}`);
      const counts = [...met].sort().map(([mark, times]) => `${mark} ${Math.round(times)}`);
      if (showsMarks) console.log(`         ${counts.join(', ')}`);
      const missed = seeds < seedsCovering ? [] : covers.filter((mark) => !met.has(mark));
      if (missed.length > 0) console.log(`         never: ${missed.join(', ')}`);
      // In a given time, the machine's speed decides how many seeds a profile gets.
      if (missed.length > 0 && Number.isFinite(count)) isCovered = false;
    }
    const left = this.#targets.filter(({ profiles }) => ![...profiles.values()].some(({ seeds }) => seeds > 0));
    if (left.length > 0) console.log(`No seed has ended in ${left.length} of ${this.#targets.length} targets.`);
    const seeds = sum(rows.map(({ seeds }) => seeds));
    const minutes = ((performance.now() - this.#startMs) / 60_000).toFixed(1);
    console.log(
      `${seeds} seeds from ${first} on, ${rows.length} profiles, ${this.#failures} failures, ${minutes} minutes.`,
    );
    return this.#failures === 0 && isCovered && seeds > 0;
  }
}

const sum = (numbers) => numbers.reduce((all, each) => all + each, 0);
const sizeOf = ({ profiles }) => Math.max(profiles.size, 1);
const meanMsOf = (target) => target.usedMs / sizeOf(target);

function titleOf({ file, env = {} }, name) {
  const kind = Object.values(env).map((value) => ` (${value})`);
  return `${file.replace(/^test\/(simulation\/)?|\.test\.ts$/g, '')}${kind.join('')}${name ? `, ${name}` : ''}`;
}

/** @returns undefined for a line that a kill has cut off */
function parse(text) {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

/** A busy worker would outlive Vitest itself. So both get a process group; on Windows, Node ends the children anyway. */
function startVitest({ file, config = 'vitest.config.ts' }, env) {
  const detached = process.platform !== 'win32';
  const words = [VITEST, 'run', file, `--config=${config}`, '--tagsFilter=seeds', '--reporter=dot', '--silent'];
  const child = spawn(process.execPath, words, {
    cwd: toFile(''),
    env: { ...process.env, ...env, NO_COLOR: '1' },
    stdio: ['ignore', 'pipe', 'pipe'],
    detached,
  });
  return {
    kill() {
      try {
        process.kill(detached ? -child.pid : child.pid, 'SIGKILL');
      } catch (error) {
        if (error.code !== 'ESRCH') throw error;
      }
    },
    /** Resolves to whether it has passed. */
    async read(onLine) {
      for (const input of [child.stdout, child.stderr]) createInterface({ input }).on('line', onLine);
      const [code] = await once(child, 'close');
      return code === 0;
    },
  };
}
