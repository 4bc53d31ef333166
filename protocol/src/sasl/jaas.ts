/**
 * JAAS files, read as Java reads them: `name { (module flag (key=value)* ;)* };`. An error names the line and what was expected. It
 * never quotes what it found, which may be a part of a password.
 */
import { shareClasses } from '../copies.ts';
import { isMisread, NOT_UTF8 } from '../text.ts';
import type { GssapiOptions, GssProvider } from './gssapi.ts';
import type { SaslAccounts, SaslCredentials } from './options.ts';

/** A JAAS file that can't be read or used. The message names file and line. */
export class JaasError extends Error {
  override readonly name = 'JaasError';
  readonly code = 'JAAS';
}

shareClasses({ JaasError });

/** One login module of a section. */
export interface JaasModule {
  readonly module: string;
  readonly flag: string;
  readonly options: Readonly<Record<string, string>>;
  /** `file:line`. */
  readonly place: string;
}

/** The sections that have modules, by name. */
export type JaasFile = ReadonlyMap<string, readonly JaasModule[]>;

/**
 * @param options `file` is the name in messages; `properties` are the Java properties that values may refer to
 * @throws JaasError
 */
export function parseJaas(
  text: string,
  options: { readonly file: string; readonly properties?: ReadonlyMap<string, string> | undefined },
): JaasFile {
  const tokens = new Tokens(text, options.file);
  const sections = new Map<string, JaasModule[]>();
  while (!tokens.isAtEnd) {
    const { place } = tokens;
    const name = tokens.text('the name of a section (comments begin with //)');
    tokens.expect('{', '{ after the name of the section');
    if (sections.has(name)) throw new JaasError(`${place}: there are two sections ${name}`);
    const modules: JaasModule[] = [];
    while (!tokens.take('}')) modules.push(readModule(tokens, options.properties));
    tokens.expect(';', '; after }');
    sections.set(name, modules);
  }
  return new Map([...sections].filter(([, modules]) => modules.length > 0));
}

const FLAGS = ['required', 'requisite', 'sufficient', 'optional'];
const OPTION_FORM = 'an option in the form name="value", or ; after the last option';

function readModule(tokens: Tokens, properties: ReadonlyMap<string, string> | undefined): JaasModule {
  const { place } = tokens;
  const module = tokens.text('the class of a login module, or }');
  const flagForm = `one of ${FLAGS.join(', ')} after the class (only the last option ends with ;)`;
  const flag = tokens.text(flagForm).toLowerCase();
  if (!FLAGS.includes(flag)) throw new JaasError(`${place}: expected ${flagForm}`);
  const options: [string, string][] = [];
  while (!tokens.take(';')) {
    const optionPlace = tokens.place;
    const key = tokens.text(OPTION_FORM);
    tokens.expect('=', OPTION_FORM);
    // The rest of an unquoted password can look like a key.
    const shown = /^(user_.*|username|password|principal|keyTab)$/.test(key) ? key : 'option';
    const value = tokens
      .text(`a value in double quotes: ${shown}="…"`)
      .replace(/\$\{\{.*?(?:\}\}|$)|\$\{([^}]*)\}/gs, (all, name?: string) => {
        if (name === undefined) return all;
        const property = name === '/' || name === 'file.separator' ? '/' : properties?.get(name);
        if (property === undefined)
          throw new JaasError(`${optionPlace}: ${shown} refers to a Java property that is not set`);
        return property;
      });
    options.push([key, value]);
  }
  return { module, flag, options: Object.fromEntries(options), place };
}

/**
 * Blanks and comments; a string, which a line break ends too; a word; any other character. Unlike in Java, U+FEFF is a
 * blank, and U+0000 is none: it would hide a file in UTF-16.
 */
const TOKEN =
  /((?:(?!\0)[\0- \ufeff])+|\/\*[\s\S]*?(?:\*\/|$)|\/(?!\0)[^\r\n]*)|"((?:[^"\\\r\n]|\\[\s\S])*)"?|([A-Za-z_$*\u00a0-\uffff][\w$*.\u00a0-\uffff-]*)|[\s\S]/g;
const ESCAPES: Readonly<Record<string, string>> = { a: '\x07', b: '\b', f: '\f', n: '\n', r: '\r', t: '\t', v: '\v' };

const unescaped = (text: string): string =>
  text.replace(/\\(?:([0-3][0-7]{2}|[0-7]{1,2})|(.))/gs, (_, octal: string | undefined, other: string) =>
    octal === undefined ? (ESCAPES[other] ?? other) : String.fromCharCode(Number.parseInt(octal, 8)),
  );

class Tokens {
  readonly #file: string;
  readonly #tokens: { readonly source: string; readonly text: string | undefined; readonly line: number }[] = [];
  #index = 0;

  constructor(text: string, file: string) {
    this.#file = file;
    let line = 1;
    for (const [source, blank, quoted, word] of text.matchAll(TOKEN)) {
      if (blank === undefined && isMisread(source)) throw new JaasError(`${file}:${line}: ${NOT_UTF8}`);
      if (blank === undefined)
        this.#tokens.push({ source, text: quoted === undefined ? word : unescaped(quoted), line });
      line += source.match(/\r\n?|\n/g)?.length ?? 0;
    }
  }

  get isAtEnd(): boolean {
    return this.#index === this.#tokens.length;
  }

  get place(): string {
    return `${this.#file}:${(this.#tokens[this.#index] ?? this.#tokens.at(-1))?.line}`;
  }

  take(symbol: string): boolean {
    const isNext = this.#tokens[this.#index]?.source === symbol;
    if (isNext) this.#index++;
    return isNext;
  }

  expect(symbol: string, expected: string): void {
    if (!this.take(symbol)) throw new JaasError(`${this.place}: expected ${expected}`);
  }

  /** Takes a word or a string. */
  text(expected: string): string {
    const text = this.#tokens[this.#index]?.text;
    if (text === undefined) throw new JaasError(`${this.place}: expected ${expected}`);
    this.#index++;
    return text;
  }
}

/**
 * The credentials in a section such as `Client`, or undefined if there is no such section.
 * @throws JaasError
 */
export function jaasCredentials(jaas: JaasFile, section: string, provider?: GssProvider): SaslCredentials | undefined {
  const modules = jaas.get(section);
  if (modules === undefined) return undefined;
  const kerberos = kerberosIn(modules, provider);
  if (kerberos !== undefined) return kerberos;
  const { username, password } = modules.find(({ options }) => 'username' in options)?.options ?? {};
  if (username !== undefined && password !== undefined) return { mechanism: 'DIGEST-MD5', username, password };
  throw new JaasError(`${modules[0]?.place}: the section ${section} needs username="…" and password="…"`);
}

/**
 * The accounts in a section such as `Server`, or undefined if there is no such section.
 * @throws JaasError
 */
export function jaasAccounts(jaas: JaasFile, section: string, provider?: GssProvider): SaslAccounts | undefined {
  const modules = jaas.get(section);
  if (modules === undefined) return undefined;
  const users = modules
    .flatMap(({ options }) => Object.entries(options))
    .filter(([key]) => key.startsWith('user_'))
    .map(([key, password]) => [key.slice('user_'.length), password]);
  return kerberosIn(modules, provider) ?? { mechanism: 'DIGEST-MD5', users: Object.fromEntries(users) };
}

function kerberosIn(modules: readonly JaasModule[], provider: GssProvider | undefined): GssapiOptions | undefined {
  const kerberos = modules.find(({ module }) => module.endsWith('.Krb5LoginModule'));
  if (kerberos === undefined) return undefined;
  if (provider === undefined)
    throw new JaasError(
      `${kerberos.place}: Krb5LoginModule needs a GSS provider (sasl.gssProvider in zoo.cfg, sasl.provider in a program)`,
    );
  return { mechanism: 'GSSAPI', provider, login: kerberos.options };
}
