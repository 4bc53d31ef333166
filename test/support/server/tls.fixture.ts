import { writeFileSync } from 'node:fs';
import type { Socket } from 'node:net';
import { join } from 'node:path';
import { type ConnectionOptions, connect } from 'node:tls';
import { CertificateAuthority, type IssuedCertificate } from 'zookeeper-protocol-ts/tls';

export const HOST = '127.0.0.1';
export const authority = new CertificateAuthority();
export const ofServer = authority.issue({ subject: 'CN=server', hosts: [HOST, 'localhost'] });
export const alice = authority.issue({ subject: 'CN=alice,O=Acme' });

export const inDays = (days: number): Date => new Date(Date.now() + days * 86_400_000);

/** Writes PEM stores. @returns the settings that name them */
export function writeStores(folder: string, family: string, { key, cert, ca }: IssuedCertificate): string[] {
  return Object.entries({ keyStore: key + cert, trustStore: ca }).map(([store, pem]) => {
    const file = join(folder, `${family}.${store}.pem`);
    writeFileSync(file, pem);
    return `${family}.${store}.location=${file}`;
  });
}

/** Sends the text. @returns all that arrives until the connection ends; nothing if it is refused */
export function exchange(socket: Socket, text: string | Uint8Array): Promise<string> {
  let answer = '';
  socket.on('data', (bytes) => (answer += bytes)).on('error', () => socket.destroy());
  socket.write(text);
  return new Promise((resolve) => socket.once('close', () => resolve(answer)));
}

export const askOverTls = (port: number, options: ConnectionOptions, text = 'ruok'): Promise<string> =>
  exchange(connect({ host: HOST, port, ...options, ca: authority.cert }), text);
