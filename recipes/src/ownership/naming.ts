/** How a contender names its znode, and which children it counts: Curator's way, or that of an older program. */
import { type CreatedZnode, CreateMode, type CuratorFramework, joinPath } from 'zookeeper-client-ts';
import { bookkeeping, PROTECTED_ID, randomUuid } from 'zookeeper-client-ts/internal';
import { toMarkedUuid } from '../children/marked-uuid.ts';
import { type LineName, type LineUp, lineUp } from './contender-names.ts';
import { ContenderWarnings } from './contender-warnings.ts';
import { joinUnderPlainName, type PlainNameOption } from './plain-contender.ts';

export interface NamingOptions extends PlainNameOption {
  readonly lineName: LineName;
  /** A writer's promise. It saves the next writer a round trip. */
  readonly neverDowngrades?: boolean | undefined;
  /** Content of its znode; the client's default data if left out. */
  readonly data?: Uint8Array | string | undefined;
  /** Receives errors that do not stop the contender. */
  readonly report: (error: unknown) => void;
}

export interface Naming {
  readonly lineName: LineName;
  /** Equal for all namings that count the same children of the same path. */
  readonly key: string;
  readonly warnings: ContenderWarnings;
  /** A new id for a protected name. */
  newId(): string;
  /** Creates the contender's znode. If it rejects, no znode stays behind. */
  create(signal: AbortSignal): Promise<CreatedZnode>;
  lineUp(children: readonly string[]): LineUp;
}

export function namingOf(client: CuratorFramework, path: string, options: NamingOptions): Naming {
  const { lineName, plainName, data, report } = options;
  const warnings = new ContenderWarnings(client, path, options);
  const newId = () => (options.neverDowngrades ? toMarkedUuid(randomUuid(client.random)) : randomUuid(client.random));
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
        [PROTECTED_ID]: newId(),
      });
    return { lineName, key: path, warnings, newId, create, lineUp: lineUpByCurator };
  }
  return {
    lineName,
    // No path has two slashes in a row.
    key: `${path}//`,
    warnings,
    newId,
    create: (signal) => joinUnderPlainName(client, { path, plainName, data, signal, report }),
    lineUp: (children) => lineUp(children, lineName, plainName),
  };
}

const lineUpByCurator = (children: readonly string[]): LineUp => lineUp(children, 'lock-');
