/** What the scenarios need of a deployment. Each method follows its procedure in docs/operate/deploy.md. Members count from 0. */
import { createHash } from 'node:crypto';
import type { IssuedCertificate } from 'zookeeper-protocol-ts/tls';
import type { Container, Image } from './container.fixture.ts';
import type { Network } from './network.fixture.ts';

export interface Site {
  readonly image: Image;
  readonly network: Network;
  /** For volumes and certificates. */
  readonly folder: string;
}

export interface Deployment extends AsyncDisposable {
  /** The names that a certificate needs. Clients expect the first. */
  readonly certificateHosts: readonly string[];
  /** Before {@link install} this turns TLS on. Afterwards it replaces the files. */
  setCertificate(certificate: IssuedCertificate): void;
  /** Starts everything, and waits until it is ready. @returns the connect string for clients */
  install(): Promise<string>;
  /** Restarts one member after the other, with the super user that growth needs. */
  rollOutSuperUser(): Promise<void>;
  growToFive(): Promise<void>;
  /**
   * Stops the servers, runs a command with one member's volume and settings, and deletes the other volumes.
   * Then it starts all members, and doesn't wait for a quorum. @returns the command's output @throws Error if the command fails
   */
  recover(index: number, command: readonly string[], input?: Uint8Array): Promise<string>;
  /** Stops all containers at once. @throws Error unless each ends with 0 */
  uninstall(): Promise<void>;

  /** The running container of a member. */
  member(index: number): Container;
  /** Creates a member's container, with a new address. It doesn't wait for a quorum. */
  create(index: number): Promise<void>;
  /** Removes a member's container, after it has stopped or crashed. */
  remove(index: number): Promise<void>;
  deleteVolume(index: number): void;
  /** Runs each of a member's probes once. */
  probe(index: number): Promise<{ isAlive: boolean; isReady: boolean }>;
  untilReady(index: number): Promise<void>;

  /** The log that has the console's address. */
  consoleLog(): string;
  /** Calls the console the way that a browser on the user's machine reaches it. */
  callConsole(path: string, body: object): Promise<{ status: number; body: string }>;
}

const SUPER_LOGIN = 'super:secret';
export const SUPER_DIGEST = `super:${createHash('sha1').update(SUPER_LOGIN).digest('base64')}`;

/** Sets the members with the shell inside a container. */
export async function reconfigure(container: Container, server: string, lines: string): Promise<void> {
  const input = `addauth digest ${SUPER_LOGIN}\nreconfig -members ${lines.trim().replaceAll(' ', ',')}\n`;
  const { isOk, output } = await container.exec(['zkcli', '-server', server], input);
  if (!isOk || !output.includes('Committed new configuration')) throw new Error(`reconfig failed:\n${output}`);
}

export const filesOf = ({ cert, key, ca }: IssuedCertificate): [string, string][] =>
  Object.entries({ 'tls.crt': cert, 'tls.key': key, 'ca.crt': ca });

export const JSON_POST = { method: 'POST', headers: { 'content-type': 'application/json' } };
