/** The participants of an election, with the ids from their znodes (Curator's `Participant`). */

import { type CuratorFramework, hasCode, joinPath } from 'zookeeper-client-ts';
import { type CallLimit, LimitedCalls } from '../call/limited-call.ts';
import { type LineName, REVOCATION, readLine } from '../ownership/contender-names.ts';

export interface Participant {
  /** The participant's name: the data of its znode as UTF-8. Empty if it has no name. */
  readonly id: string;
  /** It was first in line when the server was asked. */
  readonly isLeader: boolean;
}

interface Election {
  readonly path: string;
  readonly lineName: LineName;
  readonly plainName?: string | undefined;
  readonly signal?: AbortSignal | undefined;
}

/** The reads that `LeaderLatch` and `LeaderSelector` offer. */
export class Participants {
  readonly #client: CuratorFramework;
  readonly #election: Election;
  readonly #calls: LimitedCalls;

  constructor(client: CuratorFramework, election: Omit<Election, 'signal'>) {
    this.#client = client;
    this.#election = election;
    this.#calls = new LimitedCalls(client, election.path);
  }

  all(options: CallLimit): Promise<Participant[]> {
    return this.#calls.run('getParticipants(options)', options, (signal) =>
      participantsOf(this.#client, { ...this.#election, signal }),
    );
  }

  first(options: CallLimit): Promise<Participant | undefined> {
    return this.#calls.run('getLeader(options)', options, (signal) =>
      leaderOf(this.#client, { ...this.#election, signal }),
    );
  }
}

/**
 * All participants, in the order in which they will lead. Participants that leave during the read are skipped
 * (CURATOR-358).
 */
export async function participantsOf(client: CuratorFramework, election: Election): Promise<Participant[]> {
  const ids = await Promise.all(
    (await readLine(client, election.path, election)).map((name) => idOf(client, election, name)),
  );
  return ids.filter((id) => id !== undefined).map((id, index) => ({ id, isLeader: index === 0 }));
}

/** The first participant that can still be read; undefined if there is none (CURATOR-436). */
export async function leaderOf(client: CuratorFramework, election: Election): Promise<Participant | undefined> {
  for (const name of await readLine(client, election.path, election)) {
    const id = await idOf(client, election, name);
    if (id !== undefined) return { id, isLeader: true };
  }
  return undefined;
}

async function idOf(client: CuratorFramework, { path, signal }: Election, name: string): Promise<string | undefined> {
  try {
    const id = (await client.getData(joinPath(path, name), { ...(signal && { signal }) })).data.toString('utf8');
    // Curator's `Revoker` overwrites any id.
    return id === REVOCATION ? '' : id;
  } catch (error) {
    if (hasCode(error, 'NO_NODE')) return undefined;
    throw error;
  }
}
