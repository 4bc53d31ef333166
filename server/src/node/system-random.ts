import { randomBytes } from 'node:crypto';
import type { Random } from '../ports.ts';

/** The real {@link Random}. It is cryptographically secure, so passwords may use it. */
export class SystemRandom implements Random {
  next(): number {
    return randomBytes(6).readUIntBE(0, 6) / 2 ** 48;
  }

  bytes(count: number): Uint8Array {
    return randomBytes(count);
  }
}
