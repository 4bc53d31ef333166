/**
 * A job queue with limits, stored schedules, cancels, dead letters and events, among producers and workers that are frozen,
 * killed and cut off, over a server that restarts. Each checker in this folder lists its checks at the top. J-LEAK: when
 * the faults are over, the queue drains long before a throttled job would come back by itself, and leaves no permit or message.
 */

import { it } from 'vitest';
import { runLives } from '../../../support/simulator/policies.fixture.ts';
import { seeded } from '../../../support/simulator/seeds.fixture.ts';
import { FAULTS } from '../../recipe-faults/recipe-world.fixture.ts';
import { runPrograms } from './programs.fixture.ts';

const file = 'test/simulation/jobs/feature-faults/features.test.ts';
const SEEDS = 40;

it(
  'a job queue keeps its limits, ends each job once, and neither stops nor doubles a schedule',
  seeded(SEEDS),
  async () => {
    const covers = [
      ...FAULTS,
      ...['frozen while holding', 'outcome unknown', 'old age'],
      ...['extended while jobs run', 'paused while jobs run', 'limits changed while jobs run'],
      ...['all slots taken', 'all seats of a key taken', 'back from parking', 'replaced in its seat'],
      ...['the queue at its rate', 'a key at its rate', 'started while keys take turns'],
      ...[
        'failed after its own attempts',
        'past its own time limit',
        'joined after the end',
        'snoozed',
        'progress kept',
      ],
      ...['waiting', 'delayed', 'blocked', 'running'].map((state) => `cancelled while ${state}`),
      ...['signal fired by a cancel', 'added in place of a cancelled run', 'dead letter', 'dead letter after crashes'],
      ...['done', 'retrying', 'failed', 'cancelled'].map((kind) => `event: ${kind}`),
      ...['replaced while running', 'remove', 'retry', 'promote', 'retryAll failed', 'retryAll done'],
      ...['waiting', 'delayed', 'failed', 'done'].map((state) => `removeAll ${state}`),
      ...[
        'schedule set',
        'schedule changed',
        'schedule removed',
        'removed while its job runs',
        'ticked after the faults',
      ],
    ];
    await runLives({
      name: 'a job queue keeps its limits',
      file,
      covers,
      seeds: SEEDS,
      run: (life) => runPrograms(life, 'never'),
    });
  },
);
