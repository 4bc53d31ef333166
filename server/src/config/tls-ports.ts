/** Decides from a zoo.cfg which ports use TLS, and with which family of `ssl.*` settings. */
import type { Member } from '../ensemble.ts';
import { type AdminServerConfig, ALL_ADDRESSES, isAnyAddress, type PrometheusConfig } from './config.ts';
import type { ConfigDraft } from './draft.ts';
import { badSetting, type Remark, type Setting } from './settings.ts';
import { readClientTrustStore, readSslSettings, type SslFamily, sslFamilyOf } from './ssl-settings.ts';
import type { ServerTlsOptions, TlsConfig } from './tls-options.ts';
import { PROTECTS_NOTHING } from './values.ts';

interface Surroundings {
  readonly settings: readonly Setting[];
  readonly isAlone: boolean;
  /** This server's line, if it has one. */
  readonly self?: Member | undefined;
  readonly at: (key: string) => Remark['setting'];
  /** Collects the warnings. */
  readonly remarks: Remark[];
}

/** Adds the TLS options of all ports to the draft. @throws ConfigError */
export function settleTls(draft: ConfigDraft, surroundings: Surroundings): void {
  takeListedTlsPort(draft, surroundings);
  const ports = new TlsPorts(draft, surroundings);
  Object.assign(draft, ports.ofClients(), ports.ofQuorum());
  draft.adminServer = { ...draft.adminServer, ...ports.ofAdminServer(), ...ports.ofAdminIdentities() };
  settleX509(draft, surroundings.settings);
  draft.prometheusServer = { ...draft.prometheusServer, ...ports.ofPrometheus() };
  ports.warnOfUnused();
}

/**
 * A line `;plain;secure` stands in for the settings of the TLS port. Without a key store the server starts without that
 * port, and warns: a reconfiguration may have written the line.
 */
function takeListedTlsPort(draft: ConfigDraft, { self, settings }: Surroundings): void {
  const listed = self?.secureClientAddress;
  if (listed === undefined || !settings.some(({ key, value }) => key === 'ssl.keyStore.location' && value !== ''))
    return;
  draft.secureClientPort ??= listed.port;
  if (isAnyAddress(draft.secureClientPortAddress ?? ALL_ADDRESSES)) draft.secureClientPortAddress = listed.host;
}

const X509_PROVIDER = 'org.apache.zookeeper.server.auth.X509AuthenticationProvider';

/** Refuses the settings with which Java would derive other identities from certificates. */
function settleX509(draft: ConfigDraft, settings: readonly Setting[]): void {
  const hasIdentities = (draft.tls ?? draft.adminServer?.clientTrustStore) !== undefined;
  for (const setting of settings) {
    const { key, value } = setting;
    if (key.startsWith('authProvider.') && value === X509_PROVIDER) draft.authSchemes = new Set(['x509']);
    else if (hasIdentities && key === 'authProvider.x509') {
      throw badSetting(setting, 'is not supported: the identity is always the subject of the certificate');
    }
  }
}

const USERS: Readonly<Record<SslFamily, string>> = {
  'ssl.': 'secureClientPort or client.portUnification',
  'ssl.quorum.': 'sslQuorum or portUnification in an ensemble, or HTTPS for the AdminServer',
  'metricsProvider.ssl.': 'metricsProvider.httpsPort',
};

/** Up to ZooKeeper 3.8, `clientPort=0` meant no port. */
const FREE_PLAIN_PORT = '0 opens a free port without TLS, beside the TLS port: remove this line to have no plain port';

class TlsPorts {
  readonly #draft: ConfigDraft;
  readonly #surroundings: Surroundings;
  readonly #used = new Set<SslFamily>();

  constructor(draft: ConfigDraft, surroundings: Surroundings) {
    this.#draft = draft;
    this.#surroundings = surroundings;
  }

  ofClients(): TlsConfig {
    const {
      secureClientPort,
      secureClientPortAddress,
      clientPortUnification,
      reloadsClientStores: reload,
    } = this.#draft;
    if (secureClientPort !== undefined) {
      const tls = this.#required('secureClientPort', 'ssl.', { reload });
      if (this.#draft.clientPort === 0) this.#warn('clientPort', FREE_PLAIN_PORT);
      return { tls, secureClientPortAddress: secureClientPortAddress ?? ALL_ADDRESSES };
    }
    if (secureClientPortAddress !== undefined) throw this.#bad('secureClientPortAddress', 'needs secureClientPort');
    const tls = clientPortUnification ? this.#offered('client.portUnification', 'ssl.', { reload }) : undefined;
    return { tls, clientPortUnification: tls !== undefined };
  }

  ofQuorum(): TlsConfig {
    const { sslQuorum = false, portUnification = false, reloadsQuorumStores: reload } = this.#draft;
    const off = { sslQuorum: false, portUnification: false };
    if (!sslQuorum && !portUnification) return off;
    const key = sslQuorum ? 'sslQuorum' : 'portUnification';
    if (this.#surroundings.isAlone) {
      this.#warn(key, 'has no effect: it is about an ensemble, and this server is alone');
      return off;
    }
    const quorumTls = sslQuorum
      ? this.#required(key, 'ssl.quorum.', { reload })
      : this.#offered(key, 'ssl.quorum.', { reload });
    if (quorumTls === undefined) return off;
    if (quorumTls.trustStore === undefined) throw this.#bad(key, 'needs ssl.quorum.trustStore.location');
    return { quorumTls, sslQuorum, portUnification };
  }

  /** The AdminServer uses the stores of the quorum, as in Java. */
  ofAdminServer(): Partial<AdminServerConfig> {
    const {
      adminEnabled,
      adminForcesHttps,
      adminNeedsClientAuth,
      adminServer,
      reloadsQuorumStores: reload,
    } = this.#draft;
    if (adminEnabled === false) return {};
    const own: ServerTlsOptions = {
      reload,
      clientAuth: adminNeedsClientAuth ? 'need' : 'none',
      clientHostnameVerification: false,
    };
    if (adminForcesHttps)
      return { tls: this.#required('admin.forceHttps', 'ssl.quorum.', own), portUnification: false };
    const tls = adminServer?.portUnification ? this.#offered('admin.portUnification', 'ssl.quorum.', own) : undefined;
    if (adminNeedsClientAuth && tls === undefined)
      throw this.#bad('admin.needClientAuth', 'needs HTTPS: set admin.forceHttps=true, or remove this line');
    if (adminNeedsClientAuth)
      this.#warn('admin.needClientAuth', 'does not restrict plain HTTP, so the port is open: set admin.forceHttps');
    return tls === undefined ? {} : { tls };
  }

  /** Its x509 identities come from the clients' trust store, also if no client port uses that. */
  ofAdminIdentities(): Partial<AdminServerConfig> {
    const { tls, adminEnabled, adminForcesHttps, adminNeedsClientAuth, adminServer } = this.#draft;
    const hasHttps = adminForcesHttps || adminServer?.portUnification;
    if (adminEnabled === false || !adminNeedsClientAuth || !hasHttps) return {};
    const clientTrustStore = tls === undefined ? readClientTrustStore(this.#surroundings.settings) : tls.trustStore;
    if (clientTrustStore === undefined && (adminServer?.snapshotEnabled || adminServer?.restoreEnabled)) {
      this.#warn(
        'admin.needClientAuth',
        'gives no x509 identities for snapshot and restore: set ssl.trustStore.location',
      );
    }
    return tls === undefined && clientTrustStore !== undefined ? { clientTrustStore } : {};
  }

  ofPrometheus(): Partial<PrometheusConfig> {
    const { usesPrometheus, prometheusServer, prometheusHttpsPort: port = -1 } = this.#draft;
    if (port < 0) return {};
    const key = 'metricsProvider.httpsPort';
    if (!usesPrometheus) {
      this.#warn(key, 'has no effect: it needs the Prometheus provider in metricsProvider.className');
      return {};
    }
    const tls = this.#required(key, 'metricsProvider.ssl.', {});
    if (prometheusServer?.port === 0) this.#warn('metricsProvider.httpPort', FREE_PLAIN_PORT);
    return prometheusServer?.port === undefined ? { tls, port } : { tls, securePort: port };
  }

  warnOfUnused(): void {
    for (const setting of this.#surroundings.settings) {
      if (this.#draft.adminServer?.clientTrustStore && setting.key.startsWith('ssl.trustStore.')) continue;
      const family = sslFamilyOf(setting);
      if (family !== undefined && !this.#used.has(family))
        this.#warn(setting.key, `has no effect and ${PROTECTS_NOTHING}: it needs ${USERS[family]}`);
      else if (setting.key === `${family}sslProvider` && setting.value === 'JDK')
        this.#warn(setting.key, 'has no effect: Node uses OpenSSL');
    }
  }

  #required(key: string, family: SslFamily, own: ServerTlsOptions): ServerTlsOptions {
    this.#used.add(family);
    const options = { ...readSslSettings(this.#surroundings.settings, family), ...own };
    if (options.keyStore === undefined) throw this.#bad(key, `needs ${family}keyStore.location`);
    if (options.trustStore === undefined && options.clientAuth !== 'none') {
      throw this.#bad(
        key,
        `needs ${family}trustStore.location to check certificates: public authorities are not trusted`,
      );
    }
    return options;
  }

  /** A unified port accepts plain text anyway. Without a key store it accepts nothing else, as in Java. */
  #offered(key: string, family: SslFamily, own: ServerTlsOptions): ServerTlsOptions | undefined {
    const location = `${family}keyStore.location`;
    if (this.#surroundings.settings.some((setting) => setting.key === location))
      return this.#required(key, family, own);
    this.#warn(key, `has no effect and ${PROTECTS_NOTHING}: TLS needs ${location}`);
    return undefined;
  }

  #warn(key: string, what: string): void {
    this.#surroundings.remarks.push({ setting: this.#surroundings.at(key), what });
  }

  #bad(key: string, problem: string): Error {
    return badSetting(this.#surroundings.at(key), problem);
  }
}
