import { shareClasses } from './copies.ts';

/** Malformed bytes: truncated, oversized, or with an impossible length. */
export class MarshallingError extends Error {
  override readonly name = 'MarshallingError';
  readonly code = 'MARSHALLING_ERROR';
}

shareClasses({ MarshallingError });
