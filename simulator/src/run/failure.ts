import { isError } from 'zookeeper-protocol-ts/internal';
import { usersPlace } from '../guest/call-stack.ts';
import type { SimulationErrorCode } from '../simulation-error.ts';
import { toText } from './story.ts';

/** Why a run has failed. */
export interface Failure {
  readonly code: SimulationErrorCode;
  readonly text: string;
  /** Equal for the same mistake under other faults. */
  readonly signature: string;
  readonly cause?: unknown;
}

export const describeThrown = (thrown: unknown): string =>
  isError(thrown) ? `${thrown.name}: ${thrown.message}` : toText(thrown);

/** The user's line in its stack. */
export const placeOfError = ({ stack }: Error): string | undefined =>
  usersPlace(String(stack).match(/^ +at .*/gm) ?? []);

/** An error is known by its place and its words. Its numbers and its process change with the faults. */
export function thrownFailure(code: SimulationErrorCode, intro: string, cause: unknown): Failure {
  const place = isError(cause) ? placeOfError(cause) : undefined;
  const words = describeThrown(cause);
  const signature = `${code} ${place} ${words.split('\n')[0]?.replace(/\d+/g, '')}`;
  return { code, text: `${intro} ${words}${place === undefined ? '' : `\n  at ${place}`}`, signature, cause };
}
