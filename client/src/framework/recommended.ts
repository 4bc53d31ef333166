import type { FrameworkOptions } from './options.ts';
import { SESSION_TIMEOUT_MS } from './parts.ts';

/**
 * A session timeout of 16 s, so a killed process is replaced sooner than by default. That suits the bundled servers. On
 * Apache's, a frozen leader then ends locks.
 */
export const recommended: { readonly sessionTimeoutMs: number } = Object.freeze({
  sessionTimeoutMs: 16_000,
} satisfies FrameworkOptions);

/** {@link recommended}, with a session timeout of 40 s. */
export const recommendedForApache: { readonly sessionTimeoutMs: number } = Object.freeze({
  ...recommended,
  sessionTimeoutMs: SESSION_TIMEOUT_MS,
} satisfies FrameworkOptions);
