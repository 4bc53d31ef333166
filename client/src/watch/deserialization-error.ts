/** The error for data that a program's serializer, schema or function can't read. Streams and recipes share it. */
import type { Stat } from 'zookeeper-protocol-ts';
import { shareClasses } from 'zookeeper-protocol-ts/internal';
import { ZooKeeperError } from '../errors/errors.ts';
import { messageOf } from '../errors/failure.ts';
import { publishCaught } from '../telemetry/story-channels.ts';

/** A znode's data can't be read. The message names path, version and field. `cause` is the reader's own error. */
export class DeserializationError extends ZooKeeperError {
  override readonly name = 'DeserializationError';
  override readonly code = 'DESERIALIZATION';
}

shareClasses({ DeserializationError });

export function toDeserializationError(
  { path, data, stat }: { readonly path: string; readonly data: Uint8Array; readonly stat?: Stat | undefined },
  cause: unknown,
): DeserializationError {
  publishCaught(cause);
  const version = stat === undefined ? '' : `version ${stat.version}, `;
  const message = `the data can't be read: ${path} (${version}${data.length} bytes): ${describeRejection(cause)}`;
  return new DeserializationError(message, { path, cause });
}

/** A finding of a Standard Schema. */
export interface SchemaIssue {
  readonly message: string;
  readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined;
}

/**
 * What a validator's error says. The errors of zod and valibot have `issues`, which name the fields. Their own messages
 * are a page of JSON, or name no field.
 */
export function describeRejection(error: unknown): string {
  try {
    const { issues } = Object(error);
    if (Array.isArray(issues) && issues.length > 0 && issues.every(isIssue)) return describeIssues(issues);
  } catch {
    // A getter has thrown. The message may still be readable.
  }
  return messageOf(error);
}

const isIssue = (issue: Partial<SchemaIssue> | undefined): boolean =>
  typeof issue?.message === 'string' && (issue.path === undefined || Array.isArray(issue.path));

const ISSUES_MAX = 3;
/** A message may quote a value of any size. */
const ISSUE_LENGTH_MAX = 300;

export function describeIssues(issues: readonly SchemaIssue[]): string {
  const parts: string[] = [];
  for (const { message, path = [] } of issues) {
    if (parts.length === ISSUES_MAX) return `${parts.join('; ')}; and ${issues.length - ISSUES_MAX} more`;
    const field = Array.from(path, (step) => String(typeof step === 'object' ? step?.key : step)).join('.');
    const text = field === '' ? message : `field ${field}: ${message}`;
    parts.push(text.length > ISSUE_LENGTH_MAX ? `${text.slice(0, ISSUE_LENGTH_MAX)}…` : text);
  }
  return parts.join('; ');
}
