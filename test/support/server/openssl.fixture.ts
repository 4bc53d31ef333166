/** Certificates that our own authority can't issue, made with OpenSSL's tool. */
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { HOST } from './tls.fixture.ts';

export const hasOpenSsl3 = /^OpenSSL [3-9]/.test(spawnSync('openssl', ['version'], { encoding: 'utf8' }).stdout ?? '');
if (!hasOpenSsl3)
  console.warn('Tests with unusual certificates are skipped: they need the command openssl, version 3.');

export interface Pair {
  readonly isRoot: boolean;
  readonly key: string;
  /** The chain without its root. */
  readonly cert: string;
}

export const EC = 'ec -pkeyopt ec_paramgen_curve:P-256';
export const NO_KEY_IDS = ['authorityKeyIdentifier=none', 'subjectKeyIdentifier=none'];
export const CA = 'basicConstraints=critical,CA:TRUE';

let serial = 0;

/** Without an issuer it signs itself. `extensions` are lines of OpenSSL's configuration. */
export function issue(
  name: string,
  issuer: Pair | undefined,
  extensions: readonly string[],
  { key = EC, flags = '-days 9', isVersion1 = false } = {},
): Pair {
  const folder = mkdtempSync(join(tmpdir(), 'openssl-'));
  const openssl = (words: string) => execFileSync('openssl', words.split(' '), { cwd: folder, stdio: 'pipe' });
  const read = (file: string): string => readFileSync(join(folder, file), 'utf8');
  try {
    writeFileSync(join(folder, 'extensions'), [`subjectAltName=IP:${HOST}`, ...extensions].join('\n'));
    if (issuer) writeFileSync(join(folder, 'issuer'), issuer.key + issuer.cert);
    openssl(`req -newkey ${key} -nodes -subj /CN=${name} -keyout key -out request`);
    const signer = issuer ? '-CA issuer -CAkey issuer' : '-signkey key';
    const extended = isVersion1 ? '' : ' -extfile extensions';
    openssl(`x509 -req -in request ${signer} -set_serial ${++serial} ${flags}${extended} -out cert`);
    const chain = issuer === undefined || issuer.isRoot ? '' : issuer.cert;
    return { key: read('key'), cert: read('cert') + chain, isRoot: issuer === undefined };
  } finally {
    rmSync(folder, { recursive: true });
  }
}
