/** Two versions of `lockManager` race for the same ever-new names. */
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'vitest';
import type { connect } from 'zookeeper-client-ts';
import type { Lock, lockManager } from 'zookeeper-recipes-ts';

export interface LockVersion {
  readonly connect: typeof connect;
  readonly lockManager: typeof lockManager;
}

const LANES = 8;
const NAMES_PER_LANE = 25;

/**
 * Two clients of each version ask for each name, some of them several times in a row. So folders come and go while others
 * try to join. No request may fail, no two holders may exclude each other, and tokens must rise.
 */
export async function raceForNames(connectString: string, versions: readonly LockVersion[]): Promise<void> {
  const errors: unknown[] = [];
  const racers = await Promise.all(
    [...versions, ...versions].map(async (version) => {
      const client = await version.connect(connectString, { sessionTimeoutMs: 40_000 });
      client.on('error', (error) => errors.push(error));
      return { version, client, locks: version.lockManager(client, '/race') };
    }),
  );
  const winners = new Set<LockVersion>();

  async function race(name: string, round: number): Promise<void> {
    const holders = new Set<Lock>();
    const earlier: Pick<Lock, 'mode' | 'token'>[] = [];
    const hold = async (lock: Lock, version: LockVersion) => {
      const excludes = ({ mode }: Pick<Lock, 'mode'>) => mode === 'exclusive' || lock.mode === 'exclusive';
      expect([...holders].filter(excludes), `the other holders of ${name}`).toEqual([]);
      expect(
        earlier.filter((other) => excludes(other) && other.token >= lock.token),
        `tokens of ${name}`,
      ).toEqual([]);
      if (earlier.length === 0) winners.add(version);
      earlier.push(lock);
      holders.add(lock);
      await sleep(round % 3);
      holders.delete(lock);
    };
    await Promise.all(
      racers.map(async ({ version, locks }, index) => {
        // Sometimes a version starts only when the other one has made the folder.
        if (round % 4 === versions.indexOf(version)) while (earlier.length === 0) await sleep(1);
        const mode = (round + index) % 5 === 0 ? 'shared' : 'exclusive';
        for (let left = round % 7 === index ? 6 : 1; left > 0; left--)
          await locks.request(name, { mode }, (lock) => hold(lock, version));
      }),
    );
  }

  try {
    const lanes = Array.from({ length: LANES }, async (_, lane) => {
      for (let round = 0; round < NAMES_PER_LANE; round++) await race(`order-${lane}-${round}`, lane + round);
    });
    await Promise.all(lanes);
    expect([errors, winners.size]).toEqual([[], versions.length]);
  } finally {
    await Promise.all(racers.map(({ client }) => client.close()));
  }
}
