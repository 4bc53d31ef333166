/**
 * The files of the option `crashFolder`. A **sign** is a socket on which a session's process listens. Linux closes it when
 * the last thread of the process has ended, and keeps it open for a frozen one.
 *
 *     FOLDER/sessions-USER-SERVERS/SEAL-ID-PASSWORD[.claim|.last]
 *
 * The seal is a hash of the kernel's boot, and of the socket's device and inode. More of that hash masks the password, but
 * only from those who don't know the boot id: no message may have a sign's name. Other processes read these names, so new
 * rules need another subfolder.
 *
 * What must always hold:
 * - A death counts as proven only if a sign has its own seal, and refuses a connection. A listener keeps its inode from
 *   being reused. So no copy, snapshot or other kernel can make a living process look dead.
 * - Each file is reached through the descriptor of the subfolder that was checked. The path may lead elsewhere by now.
 */
import { createHash, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import fs from 'node:fs';
import { type Server, Socket } from 'node:net';
import { dirname, join } from 'node:path';
import { PASSWORD_BYTES, toSessionId } from 'zookeeper-protocol-ts';
import { codeOf } from 'zookeeper-protocol-ts/internal';
import type { SessionKey } from '../session/session-options.ts';

/** What a look at a sign has shown. */
export type SignFinding =
  | { readonly kind: 'living'; readonly connection: Socket }
  | { readonly kind: 'dead'; readonly session: SessionKey }
  /** Its listener is closing just now. */
  | { readonly kind: 'closing' }
  /** This look proves nothing. */
  | { readonly kind: 'unclear' }
  /** No look will ever prove anything. */
  | { readonly kind: 'worthless' };

/** The time for one try to close a dead session. */
export const TRY_MS = 2000;

/** ext4, XFS, Btrfs, tmpfs, overlayfs, ZFS and F2FS. On others, such as 9P, the socket of a living process may refuse. */
const LOCAL_TYPES = [0xef53, 0x5846_5342, 0x9123_683e, 0x0102_1994, 0x794c_7630, 0x2fc1_2fc1, 0xf2f5_2010];
/** Opens a file without reading it. Node has no name for this flag. */
const O_PATH = 0o10_000_000;
const SIGN = /^[\da-f]{16}-([\da-f]{16})-([\da-f]{32})$/;
/** Each try to close a session makes one more link to its sign. That also sets the sign's `ctime`. */
const LOCK_SUFFIXES = ['.claim', '.last'];

const hash = (...parts: unknown[]): Buffer => createHash('sha256').update(parts.join()).digest();
/** It is also short enough for a socket. */
const pathOf = (descriptor: number, name = ''): string => join(`/proc/self/fd/${descriptor}`, name);

export class Signs {
  readonly #folder: number;
  readonly #address: string;
  readonly #place: string;
  /** It stays this session's place in the ring when the sign is gone. */
  #own = '';
  #isShown = false;

  /** @throws Error if signs can't be trusted or kept there */
  constructor(folder: string, servers: readonly string[]) {
    // On macOS, a frozen process refuses once too many wait. The pipes of Windows end at a container.
    if (process.platform !== 'linux') throw new Error('it needs Linux');
    const user = process.geteuid?.();
    const path = join(folder, `sessions-${user}-${hash(servers.toSorted()).toString('hex', 0, 8)}`);
    this.#address = path;
    makeFolder(path, 0o700);
    this.#folder = fs.openSync(path, fs.constants.O_DIRECTORY | fs.constants.O_NOFOLLOW);
    try {
      const { uid, dev } = fs.fstatSync(this.#folder);
      if (uid !== user) throw new Error(`${path} belongs to another user`);
      if (!LOCAL_TYPES.includes(fs.statfsSync(this.#path()).type >>> 0))
        throw new Error('it needs a local disk with ext4, XFS, Btrfs, ZFS, F2FS, tmpfs or overlayfs');
      // Kubernetes opens a volume's folders to the pod's group.
      fs.fchmodSync(this.#folder, 0o700);
      // Seen through an overlay, a living socket refuses. It may still report its own device, but the folder won't.
      this.#place = `${fs.readFileSync('/proc/sys/kernel/random/boot_id')} ${dev}`;
    } catch (error) {
      this.close();
      throw error;
    }
  }

  /** Nothing else may be called after it. */
  close(): void {
    fs.closeSync(this.#folder);
  }

  /** The sign gets its name only when it listens. @throws Error */
  async show(session: SessionKey, listener: Server): Promise<void> {
    const unnamed = this.#path(`${randomUUID()}.new`);
    // Exclusive: not held by the primary of a cluster.
    await once(listener.listen({ path: unnamed, exclusive: true }), 'listening');
    const { seal, mask } = this.#sealOf(fs.lstatSync(unnamed, { bigint: true }));
    const id = BigInt.asUintN(64, session.id).toString(16).padStart(16, '0');
    const name = `${seal}-${id}-${mask(session.password).toString('hex')}`;
    const code = failureOf(() => fs.renameSync(unnamed, this.#path(name)));
    if (code !== undefined) throw new Error(`a socket can't be renamed: ${code}`);
    this.#own = name;
    this.#isShown = true;
  }

  /** @returns the system's code if the own sign is still there, as after `process.setuid` */
  hide(): string | undefined {
    const code = this.#isShown ? this.#unlink(this.#own) : undefined;
    this.#isShown = code !== undefined && code !== 'ENOENT';
    return this.#isShown ? code : undefined;
  }

  /** Whether a newcomer would miss the own sign, because somebody has deleted or moved it. */
  isLost(): boolean {
    return this.#isShown && !fs.existsSync(join(this.#address, this.#own));
  }

  /** Once around the ring, from the own sign on. @throws Error with a system code */
  listOthers(): string[] {
    const names = fs.readdirSync(this.#path()).filter((name) => SIGN.test(name));
    names.sort();
    return [...names.filter((name) => name > this.#own), ...names.filter((name) => name < this.#own)];
  }

  /** Never rejects. */
  async probe(name: string): Promise<SignFinding> {
    let descriptor: number | undefined;
    // Its `close` follows each error.
    const connection = new Socket().on('error', () => undefined).unref();
    try {
      // Through one descriptor, the seal and the refusal are those of the same file.
      descriptor = fs.openSync(this.#path(name), O_PATH);
      const { seal, mask } = this.#sealOf(fs.fstatSync(descriptor, { bigint: true }));
      const failure = await once(connection.connect(pathOf(descriptor)), 'connect').then(() => undefined, codeOf);
      if (!connection.destroyed) return { kind: 'living', connection };
      if (failure !== 'ECONNREFUSED') return { kind: failure === 'ECONNRESET' ? 'closing' : 'unclear' };
      if (!name.startsWith(seal)) return { kind: 'worthless' };
      const [, id, masked = ''] = SIGN.exec(name) ?? [];
      const session = { id: toSessionId(BigInt(`0x${id}`)), password: mask(Buffer.from(masked, 'hex')) };
      return { kind: 'dead', session };
    } catch {
      connection.destroy();
      return { kind: 'unclear' };
    } finally {
      if (descriptor !== undefined) fs.closeSync(descriptor);
    }
  }

  /**
   * Of all processes that ask, one wins each try. The sign stays until that one is done, so the others can wait for it.
   * Nobody wins if the owner has removed its sign.
   */
  tryLock(name: string): 'won' | 'busy' | 'gone' {
    const sign = this.#path(name);
    for (const suffix of LOCK_SUFFIXES) {
      const code = failureOf(() => fs.linkSync(sign, sign + suffix));
      if (code !== 'EEXIST') return code === undefined ? 'won' : 'gone';
      let ageMs = 0;
      failureOf(() => (ageMs = Date.now() - fs.lstatSync(sign).ctimeMs));
      // The clock may have been set back.
      if (Math.abs(ageMs) < TRY_MS) return 'busy';
    }
    this.remove(name);
    return 'gone';
  }

  /** The sign goes first, so that no further try begins. */
  remove(name: string): void {
    for (const suffix of ['', ...LOCK_SUFFIXES]) this.#unlink(name + suffix);
  }

  #unlink(name: string): string | undefined {
    return failureOf(() => fs.unlinkSync(this.#path(name)));
  }

  #path(name?: string): string {
    return pathOf(this.#folder, name);
  }

  #sealOf({ dev, ino }: fs.BigIntStats): { readonly seal: string; mask(password: Uint8Array): Buffer } {
    const bytes = hash(this.#place, dev, ino);
    const pad = bytes.subarray(-PASSWORD_BYTES);
    return {
      seal: bytes.toString('hex', 0, 8),
      mask: (password) => Buffer.from(pad.map((byte, index) => byte ^ (password[index] ?? 0))),
    };
  }
}

/** With its parents. Node's `recursive` never returns for a path below `/proc`. */
function makeFolder(path: string, mode?: number): void {
  if (path !== dirname(path) && !fs.existsSync(dirname(path))) makeFolder(dirname(path));
  try {
    fs.mkdirSync(path, mode);
  } catch (error) {
    if (codeOf(error) !== 'EEXIST') throw error;
  }
}

/** Only the code, because the message would have the file's name. */
function failureOf(operation: () => unknown): string | undefined {
  try {
    operation();
    return undefined;
  } catch (error) {
    return String(codeOf(error));
  }
}
