/** Ensembles of the shipped server, in whole: log, snapshots, election, agreement, sessions, watches, and real clients. */
import { describe, it } from 'vitest';
import { ENSEMBLE_MARKS } from '../../support/simulator/ensemble-marks.ts';
import { FAULT_KINDS } from '../../support/simulator/faults.ts';
import { runSeeds, seeded } from '../../support/simulator/seeds.fixture.ts';
import { STORIES } from '../../support/simulator/stories.ts';
import { MOMENT_NAMES } from '../../support/simulator/triggers.ts';
import { liveEnsemble, QUICK, STANDARD } from './ensemble-life.fixture.ts';

/** In so many lives everything is met. */
const SEEDS = 250;

const profile = process.env.SIM_PROFILE === STANDARD.name ? STANDARD : QUICK;

describe('an ensemble of whole servers', () => {
  it('keeps what it has acknowledged, in order, and comes right', seeded(SEEDS), async () => {
    await runSeeds({
      name: 'keeps what it has acknowledged',
      file: 'test/simulation/ensemble/ensemble.test.ts',
      seeds: SEEDS,
      covers: [
        ...['leader', 'follower', 'observer', 'looking', 'session expired', 'healed among a majority only'],
        ...[
          'create',
          'create refused',
          'delete',
          'set',
          'set refused',
          'multi',
          'get',
          'get refused',
          'exists',
          'exists refused',
          'children',
          'sync',
        ],
        ...['unknown, done', 'unknown, not done', 'watch told', 'watch told after a reconnect'],
        ...['creation told', 'creation told after a reconnect'],
        ...['xids from 1', 'abandoned connect', 'doubled connect', 'pipeline left behind', 'value above 512 KiB'],
        ...ENSEMBLE_MARKS,
        ...FAULT_KINDS.map((kind) => `fault: ${kind}`),
        ...MOMENT_NAMES.map((moment) => `moment: ${moment}`),
        ...STORIES.map((story) => `story: ${story}`),
      ],
      run: (seed) => liveEnsemble(seed, profile),
    });
  });
});
