/** How a contender names its znode, and which children it counts: Curator's way, or that of an older program. */

import { type CreatedZnode, CreateMode, type CuratorFramework, joinPath } from 'zookeeper-client-ts';
import { bookkeeping, internalsOf, PROTECTED_ID, randomUuid } from 'zookeeper-client-ts/internal';
import { toMarkedUuid } from '../children/marked-uuid.ts';
import { reportUnknownChildren } from '../children/unknown-children.ts';
import {
  ENTRY_LOCK,
  type LineName,
  type LineUp,
  lineUp,
  PERMITS,
  SEMAPHORE_MUTEX,
  UnknownContenderError,
} from './contender-names.ts';
import { joinUnderPlainName, type PlainNameOption } from './plain-contender.ts';
import { mayBeRival, refuseRivalsOfLine } from './rivals.ts';

export interface NamingOptions extends PlainNameOption {
  readonly lineName: LineName;
  /** A writer's promise. It saves the next writer a round trip. */
  readonly neverDowngrades?: boolean | undefined;
  /** Its name is marked, so that no revocation overwrites its id. It may wait for days, so it looks for rivals again before it leads. */
  readonly isElection?: boolean | undefined;
  /** Changes the UUID of its name. See `election/priority.ts`. */
  readonly toId?: ((uuid: string) => string) | undefined;
  /** Content of its znode; the client's default data if left out. */
  readonly data?: Uint8Array | string | undefined;
  /** Receives errors that do not stop the contender. */
  readonly report: (error: unknown) => void;
}

export interface Naming {
  readonly lineName: LineName;
  /** Equal for all namings that count the same children of the same path. */
  readonly key: string;
  readonly hasPlainName: boolean;
  readonly isElection: boolean;
  /**
   * Reports the children that are no contenders. Returns a promise only if some need a closer look.
   * @throws UnknownContenderError for a rival
   */
  checkStrangers(strangers: readonly string[], signal: AbortSignal): Promise<void> | undefined;
  /** A new id for a protected name. */
  newId(): string;
  /** Creates the contender's znode. If it rejects, no znode stays behind. */
  create(signal: AbortSignal): Promise<CreatedZnode>;
  lineUp(children: readonly string[]): LineUp;
}

export function namingOf(client: CuratorFramework, path: string, options: NamingOptions): Naming {
  const { lineName, plainName, data, report, isElection = false } = options;
  const checkStrangers: Naming['checkStrangers'] = (strangers, signal) => {
    const reportOthers = (): undefined => {
      const others = strangers.filter((name) => name !== ENTRY_LOCK && name !== PERMITS);
      reportUnknownChildren(report, UnknownContenderError, path, others);
    };
    if (!strangers.some(mayBeRival)) return reportOthers();
    const hasPermit = data === SEMAPHORE_MUTEX;
    return refuseRivalsOfLine({ client, path, signal }, strangers, { hasPermit }).then(reportOthers);
  };
  const isMarked = options.neverDowngrades || isElection;
  const newId = () =>
    isMarked ? toMarkedUuid(randomUuid(internalsOf(client).random)) : randomUuid(internalsOf(client).random);
  if (plainName === undefined) {
    const mode = CreateMode.EPHEMERAL_SEQUENTIAL;
    const create = (signal: AbortSignal) =>
      // A create that gave up before the wait does would leave a znode in front of our next one.
      bookkeeping(client).create(joinPath(path, lineName), {
        mode,
        data,
        containers: true,
        protect: true,
        storingStat: true,
        signal,
        [PROTECTED_ID]: options.toId?.(newId()) ?? newId(),
      });
    return {
      lineName,
      key: path,
      hasPlainName: false,
      isElection,
      checkStrangers,
      newId,
      create,
      lineUp: lineUpByCurator,
    };
  }
  return {
    lineName,
    // No path has two slashes in a row.
    key: `${path}//`,
    hasPlainName: true,
    isElection,
    checkStrangers,
    newId,
    create: (signal) => joinUnderPlainName(client, { path, plainName, data, signal, report }),
    lineUp: (children) => lineUp(children, lineName, plainName),
  };
}

const lineUpByCurator = (children: readonly string[]): LineUp => lineUp(children, 'lock-');
