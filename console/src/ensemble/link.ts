import { setMaxListeners } from 'node:events';
import {
  type Acl,
  type ClientTls,
  CuratorFramework,
  type FrameworkOptions,
  hasCode,
  OPEN_ACL,
  RetryNTimes,
  type SaslCredentials,
  type Transport,
  type ZooKeeper,
} from 'zookeeper-client-ts';
import { debugLogger, parseConnectString, systemPorts, withTls } from 'zookeeper-client-ts/internal';
import { Refusal } from '../refusal.ts';
import { messageOf } from '../wording.ts';
import { membersIn } from './listed-members.ts';
import { Monitor } from './monitor.ts';

export interface EnsembleOptions {
  readonly name: string;
  /** It is read again for each session, and while there is no connection. */
  readonly connectString: string;
  /** The servers get no four-letter words, whose answers tell of other clients. */
  readonly hidesServers?: boolean;
  readonly tls?: ClientTls | undefined;
  /** For logins that bring no SASL credentials. */
  readonly sasl?: SaslCredentials | undefined;
  readonly frameBytesMax?: number | undefined;
  readonly transport?: Transport | undefined;
}

/** What a login presents to ZooKeeper. */
export type Identity = Pick<FrameworkOptions, 'sasl' | 'authorization'>;

/** Room for the names of a million children. */
const REPLY_BYTES_MAX = 128 * 1024 * 1024;
const SESSION_TIMEOUT_MS = 10_000;

/** One login's connection to one ensemble. It reconnects until it is closed. */
export class Link {
  readonly client: CuratorFramework;
  readonly monitor: Monitor;
  /** Called when the connection or the servers' figures change. */
  readonly listeners = new Set<() => void>();
  /** The ACLs for the znodes that actions create, by the paths of their recipes. */
  readonly recipeAcls = new Map<string, readonly Acl[]>();
  readonly #closing = new AbortController();
  readonly #hidesServers: boolean;
  #authFailure: string | undefined;

  constructor(ensemble: EnsembleOptions, identity: Identity) {
    const { connectString, tls, frameBytesMax, transport = systemPorts().transport } = ensemble;
    const { sasl = ensemble.sasl, authorization = [] } = identity;
    const { hosts, chroot } = parseConnectString(connectString);
    const builder = CuratorFramework.builder()
      .ensembleProvider({
        getConnectionString: () => ensemble.connectString,
        setConnectionString: () => undefined,
        updateServerListEnabled: () => true,
      })
      .ensembleTracker(false)
      .canBeReadOnly(true)
      .sessionTimeoutMs(SESSION_TIMEOUT_MS)
      .connectionTimeoutMs(SESSION_TIMEOUT_MS)
      .retryPolicy(new RetryNTimes(0, 0))
      .replyBytesMax(REPLY_BYTES_MAX)
      .authorization(authorization)
      .aclProvider({ getDefaultAcl: () => OPEN_ACL, getAclForPath: (path) => this.#aclFor(path) })
      // The page shows an outage. A line about it would mix with the log of the server that has the console.
      .logger(debugLogger('zookeeper:framework', []))
      .ports({ ...systemPorts(), transport });
    if (tls !== undefined) builder.tls(tls);
    if (sasl !== undefined) builder.sasl(sasl);
    if (frameBytesMax !== undefined) builder.frameBytesMax(frameBytesMax);
    this.client = builder.build();
    this.client.on('error', (error) => {
      // Other errors concern single reads, which report them on the page.
      if (hasCode(error, 'AUTH_FAILED')) this.#authFailure = messageOf(error);
      this.#notify();
    });
    this.client.on('state', () => {
      if (this.client.connected) this.#authFailure = undefined;
      this.#notify();
    });
    this.client.start();
    setMaxListeners(0, this.#closing.signal);
    this.monitor = new Monitor(hosts, withTls(transport, tls), this.#closing.signal);
    this.#hidesServers = ensemble.hidesServers ?? false;
    if (this.#hidesServers) return;
    void this.monitor.run(this.#notify);
    // Below a chroot, any client could write this path.
    if (chroot === '/') void this.#followMembers({ isSecure: Boolean(tls) });
  }

  /** Whether the first answers of the servers are still to come. */
  get awaitsServers(): boolean {
    return !this.#hidesServers && this.monitor.status.servers.length === 0;
  }

  /** Why there is no connection. Undefined while connected, and during the first attempt. */
  get outage(): string | undefined {
    const { client } = this;
    if (client.connected) return undefined;
    const failures = [...client.zookeeper.connectFailures].map(([server, error]) => `${server}: ${error.message}`);
    return this.#authFailure ?? (failures.join('; ') || (client.state && 'the server has stopped answering'));
  }

  /** The current session. Its calls are not retried. @throws Refusal */
  get session(): ZooKeeper {
    if (!this.client.connected) throw new Refusal(503, 'There is no connection to the ensemble.');
    return this.client.zookeeper;
  }

  /** `session 0x1a2b at 10.0.0.7:51234` */
  describe(session: string | undefined): string | undefined {
    const address = session && this.monitor.addressOf(session);
    return session && `session ${session}${address ? ` at ${address}` : ''}`;
  }

  close(): Promise<void> {
    this.#closing.abort();
    this.listeners.clear();
    return this.client.close();
  }

  readonly #notify = (): void => {
    for (const listener of this.listeners) listener();
  };

  /** A recipe may also write to siblings, such as `<path>-producers`. */
  #aclFor(path: string): readonly Acl[] | undefined {
    const isPartOf = (recipe: string) =>
      recipe === '/' || path.startsWith(`${recipe}/`) || path.startsWith(`${recipe}-`);
    const [nearest] = [...this.recipeAcls]
      .filter(([recipe]) => isPartOf(recipe))
      .sort(([a], [b]) => b.length - a.length);
    return nearest?.[1];
  }

  async #followMembers({ isSecure }: { readonly isSecure: boolean }): Promise<void> {
    try {
      for await (const { node } of this.client.watch('/zookeeper/config', { signal: this.#closing.signal })) {
        await this.monitor.setMembers(membersIn(node?.text() ?? '', { isSecure }));
        this.#notify();
      }
    } catch {
      // The link is closed, or may not read the configuration. The named servers remain.
    }
  }
}
