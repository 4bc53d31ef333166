import { promises as dns, type LookupAddress } from 'node:dns';
import { readFileSync } from 'node:fs';
import { isIPv4, isIPv6 } from 'node:net';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';

type Addresses = readonly LookupAddress[];

/**
 * Resolves the names of other servers, with IPv4 before IPv6 as in Java.
 *
 * A system lookup blocks a thread of the pool that also writes the log, so only one runs at a time. If it is slow, the
 * hosts file and direct DNS queries answer instead. The last known addresses are the final fallback, because a DNS
 * outage must not break a quorum.
 */
class NameLookup {
  readonly #known = new Map<string, Addresses>();
  /** Running and queued system lookups. */
  readonly #questions = new Map<string, { readonly answer: Promise<Addresses>; waiting: number }>();
  #last: Promise<unknown> = Promise.resolve();

  /** @throws Error with a system code if the name is unknown, or nobody has answered in {@link ANSWER_MS_MAX} */
  async addressesOf(name: string): Promise<Addresses> {
    const over = new AbortController();
    const { signal } = over;
    try {
      const addresses = await Promise.race([
        this.#askSystem(name, signal),
        successOf(() => askWithoutThread(name, signal)),
        this.#giveUp(name, signal),
      ]);
      this.#known.set(name, addresses);
      return addresses;
    } catch (error) {
      const known = this.#known.get(name);
      if (known === undefined) throw error;
      return known;
    } finally {
      over.abort();
    }
  }

  #askSystem(name: string, signal: AbortSignal): Promise<Addresses> {
    let question = this.#questions.get(name);
    if (question === undefined) {
      question = { waiting: 0, answer: this.#last.then(() => this.#ask(name)) };
      this.#questions.set(name, question);
      this.#last = question.answer.catch(() => undefined);
    }
    const asked = question;
    asked.waiting++;
    signal.addEventListener('abort', () => asked.waiting--);
    return asked.answer;
  }

  async #ask(name: string): Promise<Addresses> {
    try {
      if (this.#questions.get(name)?.waiting === 0) throw new Error(`nobody waits for ${name} any more`);
      return inJavasOrder(await dns.lookup(name, { all: true }));
    } finally {
      this.#questions.delete(name);
    }
  }

  async #giveUp(name: string, signal: AbortSignal): Promise<Addresses> {
    const known = this.#known.get(name);
    await delay(known === undefined ? ANSWER_MS_MAX : KNOWN_AFTER_MS, undefined, { signal });
    if (known !== undefined) return known;
    throw Object.assign(new Error(`the DNS does not answer for ${name}`), { code: 'EAI_AGAIN' });
  }
}

/** The process has one thread pool, so all servers share this instance. */
const names = new NameLookup();

/** Resolves a host name. A numeric address is returned as it is. */
export async function addressesOf(host: string): Promise<Addresses> {
  if (isIPv4(host)) return [{ address: host, family: 4 }];
  if (isIPv6(host)) return [{ address: host, family: 6 }];
  return names.addressesOf(host);
}

/** A system lookup takes less than this, unless DNS is unresponsive. */
const SYSTEM_MS = 200;
/** The addresses that were known last are taken after this time. */
const KNOWN_AFTER_MS = 1000;
const ANSWER_MS_MAX = 4500;

const inJavasOrder = (addresses: Addresses): Addresses => [...addresses].sort((a, b) => a.family - b.family);

/** Never settles on failure, so that the other lookups decide the race. */
const successOf = <T>(ask: () => Promise<T>): Promise<T> =>
  new Promise((resolve) => {
    ask().then(resolve, () => undefined);
  });

/** Reads the hosts file, then queries DNS directly. */
async function askWithoutThread(name: string, signal: AbortSignal): Promise<Addresses> {
  await delay(SYSTEM_MS, undefined, { signal });
  const inHosts = hostsFileAddresses(name);
  if (inHosts.length > 0) return inHosts;
  const resolver = new dns.Resolver({ timeout: 1000, tries: 3 });
  signal.addEventListener('abort', () => resolver.cancel());
  for (const fullName of fullNamesOf(name)) {
    const answers = await Promise.allSettled([resolver.resolve4(fullName), resolver.resolve6(fullName)]);
    const found = answers.flatMap((answer, index) =>
      answer.status === 'fulfilled' ? answer.value.map((address) => ({ address, family: index === 0 ? 4 : 6 })) : [],
    );
    if (found.length > 0) return found;
  }
  throw new Error(`the DNS does not know ${name}`);
}

function hostsFileAddresses(name: string): Addresses {
  const file =
    process.platform === 'win32' ? join(process.env.SystemRoot ?? '', 'System32/drivers/etc/hosts') : '/etc/hosts';
  const wanted = name.toLowerCase();
  const addresses = linesOf(file)
    .filter(([, ...hosts]) => hosts.some((host) => host.toLowerCase() === wanted))
    .map(([address = '']) => ({ address, family: isIPv4(address) ? 4 : 6 }));
  return inJavasOrder(addresses);
}

/** The names to ask for, in their order: `search` and `ndots` of resolv.conf, as Kubernetes sets them. */
function fullNamesOf(name: string): readonly string[] {
  if (name.endsWith('.')) return [name];
  const lines = linesOf('/etc/resolv.conf');
  const suffixes = lines.findLast(([key]) => key === 'search' || key === 'domain')?.slice(1) ?? [];
  const ndots = lines.flatMap(([key, ...options]) => (key === 'options' ? options : [])).join(' ');
  const dotsMin = Number(/ndots:(\d+)/.exec(ndots)?.[1] ?? 1);
  const below = suffixes.map((suffix) => `${name}.${suffix}`);
  return name.split('.').length > dotsMin ? [name, ...below] : [...below, name];
}

/** The words of each line, without comments. */
function linesOf(file: string): string[][] {
  let text: string;
  try {
    text = readFileSync(file, 'utf8');
  } catch {
    // It isn't there on every system.
    return [];
  }
  return text
    .split('\n')
    .map((line) => line.replace(/#.*/, '').trim())
    .filter((line) => line !== '')
    .map((line) => line.split(/\s+/));
}
