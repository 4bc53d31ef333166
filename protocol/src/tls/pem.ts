/** PEM files (RFC 7468): keys and certificates in any order, with any text between them. */
import { createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto';
import { type Store, WrongPasswordError } from './store.ts';

export function readPem(file: Buffer, password: string): Store {
  // Text that was pasted into YAML or an editor comes back indented.
  const text = file.toString('latin1').replace(/[ \t]*(\r\n?|\n)[ \t]*/g, '\n');
  const blocks = [...text.matchAll(/-----BEGIN ([A-Z0-9 ]+)-----.*?-----END \1-----/gs)];
  if (blocks.length !== text.split('-----BEGIN ').length - 1) throw new RangeError('a block has no END line');
  const labelled = (suffix: string) => blocks.filter(([, label]) => label?.endsWith(suffix)).map(([block]) => block);
  const certificates = labelled('CERTIFICATE').map((block) => new X509Certificate(block));
  const keys = labelled('PRIVATE KEY').map((block) => () => readKey(block, password));
  return { keys, certificates, trusted: certificates };
}

function readKey(key: string, passphrase: string): KeyObject {
  try {
    return createPrivateKey({ key, passphrase });
  } catch (cause) {
    throw key.includes('ENCRYPTED') ? new WrongPasswordError('', { cause }) : cause;
  }
}
