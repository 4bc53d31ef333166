/** The SASL settings of zoo.cfg and of Java properties. They depend on each other and on the JAAS file, so they are read together. */
import {
  type GssProvider,
  JaasError,
  type JaasFile,
  jaasAccounts,
  jaasCredentials,
  parseJaas,
  type SaslAccounts,
} from 'zookeeper-protocol-ts/internal';
import { parseKerberosName } from '../tree/kerberos-name.ts';
import { ConfigError } from './config.ts';
import {
  type AuthenticationConfig,
  type ClientSaslConfig,
  problemOfMemberLogin,
  type QuorumSaslConfig,
} from './sasl-config.ts';
import { badSetting, type Remark, type Setting } from './settings.ts';
import { isUnclearDemand, PROTECTS_NOTHING, unclearDemand } from './values.ts';

const JAAS_PROPERTY = 'java.security.auth.login.config';

/** Names the module whose default export is a `GssProvider`. Not a ZooKeeper setting. */
export const GSS_PROVIDER_KEY = 'sasl.gssProvider';

export const SASL_KEYS: ReadonlySet<string> = new Set([
  'sessionRequireClientSASLAuth',
  'enforce.auth.enabled',
  'enforce.auth.schemes',
  'allowSaslFailedClients',
  'letAnySaslUserDoX',
  'sasl.serverconfig',
  'SASLAuthenticationProvider.superPassword',
  'kerberos.removeHostFromPrincipal',
  'kerberos.removeRealmFromPrincipal',
  'security.auth_to_local',
  'quorum.auth.enableSasl',
  'quorum.auth.learnerRequireSasl',
  'quorum.auth.serverRequireSasl',
  'quorum.auth.learner.saslLoginContext',
  'quorum.auth.server.saslLoginContext',
  'quorum.auth.kerberos.servicePrincipal',
  GSS_PROVIDER_KEY,
  JAAS_PROPERTY,
]);

const isSuperUser = ({ key }: Setting): boolean => /^superUser(\.|$)/.test(key);
const isProvider = ({ key, value }: Setting): boolean =>
  key.startsWith('authProvider.') && value === 'org.apache.zookeeper.server.auth.SASLAuthenticationProvider';

/** Whether {@link readSaslSettings} reads it. The original reads `quorum.auth.*` from zoo.cfg only. */
export const isSaslSetting = (setting: Setting): boolean =>
  (SASL_KEYS.has(setting.key) && (setting.isInFile || !setting.key.startsWith('quorum.'))) ||
  isSuperUser(setting) ||
  isProvider(setting);

export interface SaslSources {
  readonly properties?: ReadonlyMap<string, string>;
  /** Returns the text of the file that `java.security.auth.login.config` names. */
  readonly readJaasFile?: (file: string) => string;
  /** Kerberos for the JAAS sections that have a `Krb5LoginModule`. Without it they are refused. */
  readonly gssProvider?: GssProvider | undefined;
  /** For commands that only look for a running server, often without its JAAS file. */
  readonly skipsSasl?: boolean;
}

/**
 * @param settings all settings; of a repeated key the last one counts
 * @throws ConfigError
 */
export function readSaslSettings(
  settings: readonly Setting[],
  sources: SaslSources,
  context: Context,
): AuthenticationConfig {
  if (sources.skipsSasl) return {};
  try {
    return new SaslSettings(settings, sources, context).read();
  } catch (error) {
    if (!(error instanceof JaasError)) throw error;
    throw new ConfigError(error.message, { cause: error });
  }
}

interface Context {
  readonly isAlone: boolean;
  /** Collects the warnings. */
  readonly remarks: Remark[];
}

class SaslSettings {
  readonly #settings: ReadonlyMap<string, Setting>;
  readonly #sources: SaslSources;
  readonly #context: Context;
  readonly #file: string | undefined;
  readonly #jaas: JaasFile = new Map();

  constructor(settings: readonly Setting[], sources: SaslSources, context: Context) {
    const relevant = settings.filter((setting) => isSaslSetting(setting) || setting.key === 'fips-mode');
    this.#settings = new Map(relevant.map((setting) => [setting.key, setting]));
    this.#sources = sources;
    this.#context = context;
    const { properties, readJaasFile } = sources;
    // Java also takes a URL, and a second = for "this file only".
    const file = properties?.get(JAAS_PROPERTY)?.replace(/^=?(file:(\/\/)?)?/, '');
    this.#file = file;
    if (file === undefined) return;
    if (readJaasFile === undefined) throw new ConfigError(`-D${JAAS_PROPERTY}: there is nothing to read it with`);
    this.#jaas = parseJaas(readJaasFile(file), { file, properties });
  }

  read(): AuthenticationConfig {
    this.#remark(
      JAAS_PROPERTY,
      `has no effect here and ${PROTECTS_NOTHING}, as in the original: set it in JVMFLAGS, as -D${JAAS_PROPERTY}=FILE`,
    );
    const [sasl, quorumSasl] = [this.#ofClients(), this.#ofQuorum()];
    const fips = this.#settings.get('fips-mode');
    const usesMd5 = [sasl, quorumSasl?.accounts, quorumSasl?.credentials].some(
      (side) => side?.mechanism === 'DIGEST-MD5',
    );
    if (fips?.value.toLowerCase() === 'true' && usesMd5)
      throw badSetting(fips, `forbids the DIGEST-MD5 accounts of ${this.#file}`);
    return {
      sasl,
      quorumSasl,
      requiredAuthSchemes: this.#requiredSchemes(sasl !== undefined),
      authSchemes: new Set([...this.#settings.values()].some(isProvider) ? ['sasl'] : []),
      anySaslUserId: this.#text('letAnySaslUserDoX'),
    };
  }

  get #serverSection(): string {
    return this.#text('sasl.serverconfig') ?? 'Server';
  }

  #ofClients(): ClientSaslConfig | undefined {
    const accounts = jaasAccounts(this.#jaas, this.#serverSection, this.#sources.gssProvider);
    const all = [...this.#settings.values()];
    if (accounts === undefined) {
      const missing = this.#missing(this.#serverSection);
      const named = this.#settings.get('sasl.serverconfig');
      if (named !== undefined && this.#file !== undefined) throw badSetting(named, missing);
      for (const { key } of all.filter((setting) => isProvider(setting) || isSuperUser(setting))) {
        this.#remark(key, `has no effect on logins, and ${PROTECTS_NOTHING}: ${missing}`);
      }
      return undefined;
    }
    const superPassword = this.#text('SASLAuthenticationProvider.superPassword');
    return {
      ...accounts,
      ...('users' in accounts && superPassword !== undefined
        ? { users: { ...accounts.users, super: superPassword } }
        : {}),
      superUsers: all.filter(isSuperUser).map(({ value }) => value),
      allowFailedClients: this.#enabled('allowSaslFailedClients') !== undefined,
      shortNames: this.#shortNames(accounts),
    };
  }

  #shortNames(accounts: SaslAccounts): ClientSaslConfig['shortNames'] {
    if (accounts.mechanism !== 'GSSAPI') return undefined;
    const rules = this.#settings.get('security.auth_to_local');
    if (rules !== undefined && rules.value !== 'DEFAULT') {
      throw badSetting(rules, 'only DEFAULT is supported: a GSS provider can map names, in peerName');
    }
    const host = this.#enabled('kerberos.removeHostFromPrincipal');
    const ofRealm = this.#enabled('kerberos.removeRealmFromPrincipal');
    const setting = host ?? ofRealm;
    if (setting === undefined) return undefined;
    const realm =
      this.#sources.properties?.get('java.security.krb5.realm') ??
      parseKerberosName(accounts.login?.principal ?? '')?.realm;
    if (realm === undefined)
      throw badSetting(setting, `needs the local realm: add @REALM to the principal in ${this.#file}`);
    return { realm, removeHost: host !== undefined, removeRealm: ofRealm !== undefined };
  }

  #requiredSchemes(hasSasl: boolean): readonly string[] {
    const [saslOnly, enforced] = ['sessionRequireClientSASLAuth', 'enforce.auth.enabled'].map((key) => {
      const demand = this.#settings.get(key);
      if (demand !== undefined && isUnclearDemand(demand.value)) throw badSetting(demand, unclearDemand(demand.value));
      return this.#enabled(key);
    });
    const setting = saslOnly ?? enforced;
    if (setting === undefined) {
      this.#remark('enforce.auth.schemes', `has no effect without enforce.auth.enabled=true, and ${PROTECTS_NOTHING}`);
      return [];
    }
    const schemes: string[] = saslOnly ? ['sasl'] : (this.#text('enforce.auth.schemes')?.match(/[^\s,]+/g) ?? []);
    if (schemes.length === 0) throw badSetting(setting, 'needs enforce.auth.schemes');
    if (schemes.every((scheme) => scheme === 'sasl') && !hasSasl)
      throw badSetting(setting, `no client could enter: ${this.#missing(this.#serverSection)}`);
    return schemes;
  }

  #ofQuorum(): QuorumSaslConfig | undefined {
    const [enabled, dials, required] = ['enableSasl', 'learnerRequireSasl', 'serverRequireSasl'].map((name) =>
      this.#enabled(`quorum.auth.${name}`, { isStrict: true }),
    );
    if (required && !dials) throw badSetting(required, 'needs quorum.auth.learnerRequireSasl=true');
    if (dials && !enabled) throw badSetting(dials, 'needs quorum.auth.enableSasl=true');
    if (enabled === undefined) return undefined;
    if (this.#context.isAlone) {
      this.#remark(enabled.key, 'has no effect: it is about an ensemble, and this server is alone');
      return undefined;
    }
    const server = this.#text('quorum.auth.server.saslLoginContext') ?? 'QuorumServer';
    const learner = this.#text('quorum.auth.learner.saslLoginContext') ?? 'QuorumLearner';
    const accounts = jaasAccounts(this.#jaas, server, this.#sources.gssProvider);
    if (accounts === undefined) throw badSetting(enabled, this.#missing(server));
    const login = jaasCredentials(this.#jaas, learner, this.#sources.gssProvider);
    if (login === undefined) throw badSetting(enabled, this.#missing(learner));
    const problem = problemOfMemberLogin(login);
    if (dials && problem !== undefined) throw badSetting(dials, `section ${learner} of ${this.#file}: ${problem}`);
    const serverPrincipal = this.#text('quorum.auth.kerberos.servicePrincipal');
    const credentials = login.mechanism === 'GSSAPI' ? { ...login, serverPrincipal } : login;
    return { accounts, credentials: dials && credentials, required: required !== undefined };
  }

  #missing(section: string): string {
    return this.#file === undefined
      ? `there is no JAAS file: set -D${JAAS_PROPERTY}=FILE in SERVER_JVMFLAGS`
      : `there is no section ${section} in ${this.#file}`;
  }

  #text(key: string): string | undefined {
    return this.#settings.get(key)?.value;
  }

  /** The setting, if it is true. */
  #enabled(key: string, { isStrict = false } = {}): Setting | undefined {
    const setting = this.#settings.get(key);
    if (setting === undefined || /^false$/i.test(setting.value)) return undefined;
    if (/^true$/i.test(setting.value)) return setting;
    if (isStrict) throw badSetting(setting, `"${setting.value}" is neither true nor false`);
    this.#remark(key, `"${setting.value}" counts as false: only true is true`);
    return undefined;
  }

  /** Warns if the key is set. */
  #remark(key: string, what: string): void {
    const setting = this.#settings.get(key);
    if (setting !== undefined) this.#context.remarks.push({ setting, what });
  }
}
