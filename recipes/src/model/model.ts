/** A path template with a schema (Curator's `ModelSpec` and `ModeledFramework`). It holds no client and no state. */
import { type CuratorFramework, InvalidArgumentError } from 'zookeeper-client-ts';
import { nameOfKind } from 'zookeeper-client-ts/internal';
import { isStandardSchema, type StandardSchema } from '../json/standard-schema.ts';
import { checksWrites, checkWrite, json, type Serializer, serialize } from '../serializer/serializer.ts';
import { type ParentTemplate, type PathParameters, PathTemplate } from './path-template.ts';
import { TypedChildren } from './typed-children.ts';
import { TypedZnode } from './typed-znode.ts';

/** A kind of znode. It is also a serializer, so queues, caches and shared values take it as it is. */
export interface Model<Template extends string, T> extends Serializer<T> {
  readonly template: Template;
  /** @throws InvalidArgumentError if a parameter is missing, or is not the name of one znode */
  path(...parameters: PathParameters<Template>): string;
  /** The znode at {@link path}. Making it costs no request, and it needs no closing. */
  at(client: CuratorFramework, ...parameters: PathParameters<Template>): TypedZnode<T>;
  /** The znodes for all values of the last parameter. The template must end in that parameter. */
  all(
    this: WithLastParameter<Template>,
    client: CuratorFramework,
    ...parameters: PathParameters<ParentTemplate<Template>>
  ): TypedChildren<T>;
}

type WithLastParameter<Template extends string> = string extends Template
  ? unknown
  : Template extends `${string}}`
    ? unknown
    : 'a model whose template ends in a parameter';

/**
 * A path template with a schema. A parameter is one whole name: a string or a whole number. A missing or misspelt one
 * does not compile. An empty value, `.`, `..` and a value with `/` are refused.
 *
 * ```ts
 * const Limits = model('/tenants/{tenant}/limits', z.object({ perSecond: z.number().int() }));
 * await Limits.at(client, { tenant: 'acme' }).set({ perSecond: 10 });
 * ```
 * @param schema a Standard Schema for JSON, or a serializer for any format
 * @throws InvalidArgumentError
 */
export function model<Template extends string, T>(
  template: Template,
  schema: StandardSchema<T> | Serializer<T>,
): Model<Template, T> {
  const paths = new PathTemplate(template);
  const serializer = toModelSerializer(template, schema);
  return {
    ...serializer,
    template,
    path: (parameters?: object) => paths.path(parameters),
    at: (client, parameters?: object) => new TypedZnode(client, paths.path(parameters), serializer),
    all: (client, parameters?: object) => new TypedChildren(client, paths.parentPath(parameters), serializer),
  };
}

function toModelSerializer<T>(template: string, schema: StandardSchema<T> | Serializer<T>): Serializer<T> {
  if (isStandardSchema(schema)) return json(schema);
  if (typeof schema?.serialize !== 'function' || typeof schema.deserialize !== 'function') {
    const needed = 'a Standard Schema, or a serializer such as json(parse)';
    throw new InvalidArgumentError('schema', `${needed}, is needed, not ${nameOfKind(schema)}`);
  }
  if (checksWrites(schema)) return schema;
  // The methods of a class need their `this`. Other members, such as that for traces, are kept.
  return {
    ...schema,
    serialize(value) {
      const data = serialize(schema, template, value);
      checkWrite(() => schema.deserialize(data));
      return data;
    },
    deserialize: (data) => schema.deserialize(data),
  };
}
