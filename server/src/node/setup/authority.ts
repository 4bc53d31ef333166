import {
  createHmac,
  createPrivateKey,
  generateKeyPairSync,
  type KeyObject,
  randomBytes,
  X509Certificate,
} from 'node:crypto';
import { readFileSync } from 'node:fs';
import { toError } from 'zookeeper-protocol-ts/internal';
import { CertificateAuthority, type CertificateOptions } from 'zookeeper-protocol-ts/tls';
import { ToolError } from '../file-tools/tool-output.ts';
import { HOW_TO_REPLACE } from './plan.ts';

const YEAR_MS = 365 * 86_400_000;
const AUTHORITY_YEARS = 20;

/** Clients have their own, so that a client's certificate never admits a member. */
export interface Authorities {
  readonly members: Authority;
  readonly clients: Authority;
}

/** A certificate authority that is kept in a file. */
export class Authority {
  /** The file: the key and the certificate. */
  readonly pem: string;
  readonly certificate: X509Certificate;
  /** The end of the certificates that it issues. It is never later than its own, so their metric covers both. */
  readonly issuesUntil: Date;
  readonly #key: KeyObject;
  readonly #issuer: CertificateAuthority;

  private constructor(pem: string) {
    this.pem = pem;
    this.certificate = new X509Certificate(pem);
    this.issuesUntil = new Date(Math.min(Date.now() + YEAR_MS, Date.parse(this.certificate.validTo)));
    this.#key = createPrivateKey(pem);
    this.#issuer = new CertificateAuthority({
      name: this.certificate.subject.replace(/^CN=/, ''),
      key: toPem(this.#key),
    });
  }

  static create(of: keyof Authorities): Authority {
    const key = toPem(generateKeyPairSync('ec', { namedCurve: 'prime256v1' }).privateKey);
    // The name tells two ensembles apart, in a log and in a trust store.
    const name = `ZooKeeper ${of} ${randomBytes(4).toString('hex')}`;
    const notAfter = new Date(Date.now() + AUTHORITY_YEARS * YEAR_MS);
    return new Authority(key + new CertificateAuthority({ name, key, notAfter }).cert);
  }

  /** @throws ToolError unless the certificates that it issues would be accepted */
  static read(file: string): Authority {
    try {
      const authority = new Authority(readFileSync(file, 'utf8'));
      const { certificate, issuesUntil } = authority;
      const sample = new X509Certificate(authority.issue({ subject: 'CN=sample' }));
      if (!sample.checkIssued(certificate) || !sample.verify(certificate.publicKey))
        throw new Error('it is not as "zkserver setup" wrote it');
      if (Number(issuesUntil) < Date.now()) throw new Error(`it expired on ${certificate.validTo}`);
      return authority;
    } catch (error) {
      throw new ToolError(
        `the authority ${file} can't be used: ${toError(error).message}. Restore it, or ${HOW_TO_REPLACE}`,
      );
    }
  }

  /** @returns a new key and its certificate. They share a file, so that a reader never finds half a renewal. */
  issue(options: CertificateOptions): string {
    const { key, cert } = this.#issuer.issue({ ...options, notAfter: this.issuesUntil });
    return key + cert;
  }

  /** The same in every run, because a server would need a restart for a new password. */
  passwordOf(host: string): string {
    const { d: secret = '' } = this.#key.export({ format: 'jwk' });
    return createHmac('sha256', secret).update(`backups of ${host}`).digest('hex');
  }
}

const toPem = (key: KeyObject): string => String(key.export({ type: 'pkcs8', format: 'pem' }));
