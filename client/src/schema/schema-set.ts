/**
 * Schemas are rules for znodes that the client itself enforces (Curator's `Schema` and `SchemaSet`). They document a
 * tree and catch mistakes. They are not access control: use ACLs for that.
 *
 * Invariants: every operation checks the user's path, without the namespace. A violation is found before anything is
 * sent.
 */
import {
  type Acl,
  type CreateMode,
  type InvalidPathError,
  isEphemeral,
  isSequential,
  joinPath,
  validatePath,
} from 'zookeeper-protocol-ts';
import { shareClasses } from 'zookeeper-protocol-ts/internal';
import { checkOptions, optionNames } from '../checks/option-checks.ts';
import { InvalidArgumentError, ZooKeeperError } from '../errors/errors.ts';

/** Whether a property is allowed, required or forbidden. */
export type Allowance = 'can' | 'must' | 'cannot';

/** What is about to be written. */
export interface SchemaWrite {
  readonly path: string;
  /** As the caller gave them, not compressed. Undefined for setACL. */
  readonly data: Uint8Array | undefined;
  /** Undefined for setData. */
  readonly acl: readonly Acl[] | undefined;
}

/** The rules for one path, or for all paths that match a pattern. */
export interface Schema {
  /** For messages. */
  readonly name: string;
  /** A path without the namespace, or an expression that has to match the whole of it. */
  readonly path: string | RegExp;
  /** For documentation only. */
  readonly documentation?: string | undefined;
  /**
   * Whether this may be written. Anything may by default. It checks create, setData and setACL, also in a transaction,
   * and sees uncompressed data. A create also passes its mode.
   */
  readonly validate?: ((write: SchemaWrite, mode?: CreateMode) => boolean) | undefined;
  /** Created as an ephemeral znode; `can` by default. */
  readonly ephemeral?: Allowance | undefined;
  /** Created with a sequential mode; `can` by default. */
  readonly sequential?: Allowance | undefined;
  /** Read with a watch, which includes `addWatch` and watch streams; `can` by default. */
  readonly watched?: Allowance | undefined;
  /** True by default. A delete with `children` deletes nothing if this is false for a znode of its tree. */
  readonly canBeDeleted?: boolean | undefined;
  /** For documentation only. */
  readonly metadata?: Readonly<Record<string, string>> | undefined;
}

/** A call was refused by a schema, or there is none for its path. Nothing was sent. */
export class SchemaViolationError extends ZooKeeperError {
  override readonly name = 'SchemaViolationError';
  override readonly code = 'SCHEMA_VIOLATION';
  /** The schema that refused the call. Undefined if the path has none. */
  readonly schema: Schema | undefined;

  constructor(schema: Schema | undefined, path: string, problem: string) {
    super(`${schema === undefined ? '' : `schema ${schema.name}: `}${problem}: ${path}`, { path });
    this.schema = schema;
  }
}

/** The schema for a recipe's parent znode: neither ephemeral nor sequential (Curator's `builderForRecipeParent`). */
export const recipeParentSchema = (path: string): Schema => ({
  name: `recipe parent ${path}`,
  path,
  ephemeral: 'cannot',
  sequential: 'cannot',
});

/**
 * For the znodes that any recipe keeps below `parent` and beside it. Contenders of locks and elections must be
 * ephemeral and sequential. Curator's `builderForRecipe` demands that of all children: for that, add
 * `ephemeral: 'must', sequential: 'must'` to the result.
 */
export function recipeSchema(parent: string): Schema {
  const below = `${escaped(joinPath(parent, 'x').slice(0, -1))}.*`;
  const beside = `${escaped(withoutTrailingSlash(parent))}-(?:${SIBLINGS.join('|')})(?:/.*)?`;
  return {
    name: `recipe ${parent}`,
    path: new RegExp(`${below}|${beside}`),
    validate: ({ path }, mode) =>
      mode === undefined || !CONTENDER.test(path) || (isEphemeral(mode) && isSequential(mode)),
  };
}

/** Recipes keep `<path>-<suffix>` where a child would disturb Java Curator. */
const SIBLINGS = ['locks', 'producers', 'unreadable', 'ids', 'last-run', 'schedule-state', 'maintenance'];
const CONTENDER = /[/-](?:lock-|latch-|lease-|__READ__|__WRIT__)$/;

const escaped = (text: string): string => text.replace(/[.*+?^${}()|[\]\\]/g, '\\$&');

const OPTIONS = optionNames<'useDefaultSchema'>({ useDefaultSchema: 'flag' });

/** The schemas of a client. An exact path wins, then the first regular expression that matches. */
export class SchemaSet {
  readonly schemas: readonly Schema[];
  readonly #useDefaultSchema: boolean;
  readonly #byPath = new Map<string, Schema>();
  /** In the order in which they were given. */
  readonly #byForm: { readonly form: RegExp; readonly schema: Schema }[] = [];

  /**
   * @param options `useDefaultSchema`: everything is allowed where no schema fits; true by default. Otherwise nothing is.
   * @throws InvalidArgumentError naming the schema and what is wrong with it
   */
  constructor(schemas: readonly Schema[], options: { readonly useDefaultSchema?: boolean | undefined } = {}) {
    checkOptions('new SchemaSet(schemas, options)', options, OPTIONS);
    if (!Array.isArray(schemas)) throw new InvalidArgumentError('schemas', 'not a list of schemas');
    this.schemas = schemas;
    this.#useDefaultSchema = options.useDefaultSchema ?? true;
    for (const [index, schema] of schemas.entries()) {
      checkSchema(schema, `schemas[${index}]`);
      const { path } = schema;
      if (typeof path === 'string') this.#byPath.set(withoutTrailingSlash(path), schema);
      // Without the flags that remember where the last search ended.
      else this.#byForm.push({ form: new RegExp(`^(?:${path.source})$`, path.flags.replace(/[gy]/g, '')), schema });
    }
  }

  /**
   * The schema for a path: the one for exactly this path, or else the first whose expression matches it. Undefined
   * where there is none and everything is allowed.
   * @throws SchemaViolationError if no schema matches and `useDefaultSchema` is false
   */
  schemaFor(path: string): Schema | undefined {
    const schema = this.#byPath.get(path) ?? this.#byForm.find(({ form }) => form.test(path))?.schema;
    if (schema === undefined && !this.#useDefaultSchema) throw new SchemaViolationError(undefined, path, 'no schema');
    return schema;
  }

  /** @throws SchemaViolationError, like the checks below */
  checkCreate(write: SchemaWrite, mode: CreateMode): void {
    const schema = this.schemaFor(write.path);
    if (schema === undefined) return;
    checkAllowance(schema, schema.ephemeral, write.path, { is: isEphemeral(mode), what: 'be ephemeral' });
    checkAllowance(schema, schema.sequential, write.path, { is: isSequential(mode), what: 'be sequential' });
    checkWrite(schema, write, mode);
  }

  /** For setData and setACL. */
  checkWrite(write: SchemaWrite): void {
    const schema = this.schemaFor(write.path);
    if (schema !== undefined) checkWrite(schema, write);
  }

  checkDelete(path: string): void {
    const schema = this.schemaFor(path);
    if (schema?.canBeDeleted === false) throw new SchemaViolationError(schema, path, 'must not be deleted');
  }

  /** For reads that can set a watch, and for persistent watches. */
  checkWatch(path: string, isWatched: boolean): void {
    const schema = this.schemaFor(path);
    if (schema !== undefined) checkAllowance(schema, schema.watched, path, { is: isWatched, what: 'be watched' });
  }
}

shareClasses({ SchemaViolationError, SchemaSet });

function checkWrite(schema: Schema, write: SchemaWrite, mode?: CreateMode): void {
  if (schema.validate !== undefined && !schema.validate(write, mode)) {
    throw new SchemaViolationError(schema, write.path, 'what is written is not valid');
  }
}

function checkAllowance(
  schema: Schema,
  allowance: Allowance | undefined,
  path: string,
  { is, what }: { is: boolean; what: string },
): void {
  if (is && allowance === 'cannot') throw new SchemaViolationError(schema, path, `must not ${what}`);
  if (!is && allowance === 'must') throw new SchemaViolationError(schema, path, `must ${what}`);
}

function checkSchema(schema: Schema, argument: string): void {
  const invalid = (field: string, problem: string, cause?: unknown) =>
    new InvalidArgumentError(`${argument}.${field}`, problem, { cause });
  const { name, path, validate, canBeDeleted } = schema;
  if (typeof name !== 'string' || name === '') throw invalid('name', 'a schema needs a name');
  if (typeof path === 'string') {
    try {
      validatePath(withoutTrailingSlash(path));
    } catch (cause) {
      throw invalid('path', (cause as InvalidPathError).message, cause);
    }
  } else if (!(path instanceof RegExp)) {
    throw invalid('path', 'neither a path nor a regular expression');
  }
  for (const field of ['ephemeral', 'sequential', 'watched'] as const) {
    const allowance = schema[field];
    if (allowance !== undefined && !isAllowance(allowance)) throw invalid(field, `${allowance} is not ${ALLOWANCES}`);
  }
  if (validate !== undefined && typeof validate !== 'function') throw invalid('validate', 'not a function');
  if (canBeDeleted !== undefined && typeof canBeDeleted !== 'boolean') throw invalid('canBeDeleted', 'not a boolean');
}

const ALLOWANCES = 'can, must or cannot';
const isAllowance = (value: unknown): value is Allowance => value === 'can' || value === 'must' || value === 'cannot';

const withoutTrailingSlash = (path: string): string =>
  path.length > 1 && path.endsWith('/') ? path.slice(0, -1) : path;
