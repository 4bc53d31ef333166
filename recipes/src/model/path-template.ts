/** A path with parameters, such as `/tenants/{tenant}/limits`. Each parameter stands for one whole name. */
import { InvalidArgumentError } from 'zookeeper-client-ts';
import { isWriteMark, nameOfKind } from 'zookeeper-client-ts/internal';
import { checkRecipePath } from '../call/recipe-arguments.ts';

type ParameterNames<Template extends string> = Template extends `${string}{${infer Name}}${infer Rest}`
  ? Name | ParameterNames<Rest>
  : never;

/** The parameters of a template as arguments: one object, which a template without parameters does not need. */
export type PathParameters<Template extends string> = string extends Template
  ? [parameters?: Readonly<Record<string, string | number>>]
  : [ParameterNames<Template>] extends [never]
    ? [parameters?: Readonly<Record<string, never>>]
    : [parameters: { readonly [Name in ParameterNames<Template>]: string | number }];

/** The template without its last name. */
export type ParentTemplate<Template extends string> = string extends Template
  ? string
  : Template extends `${infer First}/${infer Rest}`
    ? `${First}/${ParentTemplate<Rest>}`
    : '';

type Part = { readonly kind: 'name' | 'parameter'; readonly name: string };

export class PathTemplate {
  readonly #text: string;
  readonly #parts: readonly Part[];

  /** @throws InvalidArgumentError */
  constructor(text: string) {
    checkRecipePath(text, 'template');
    this.#text = text;
    this.#parts = text.split('/').slice(1).map(toTemplatePart);
    const names = this.#parts.flatMap(({ kind, name }) => (kind === 'parameter' ? [name] : []));
    const repeated = names.find((name, index) => names.indexOf(name) !== index);
    if (repeated !== undefined)
      throw new InvalidArgumentError('template', `${text} has {${repeated}} twice: give each parameter its own name`);
  }

  /** @throws InvalidArgumentError */
  path(parameters: object | undefined): string {
    return this.#fill(this.#parts, parameters);
  }

  /** The parent of all paths that differ only in the last parameter. @throws InvalidArgumentError */
  parentPath(parameters: object | undefined): string {
    if (this.#parts.at(-1)?.kind === 'parameter') return this.#fill(this.#parts.slice(0, -1), parameters);
    throw new InvalidArgumentError('template', `all() needs a template that ends in a parameter, not ${this.#text}`);
  }

  #fill(parts: readonly Part[], parameters: object = {}): string {
    if (typeof parameters !== 'object' || parameters === null)
      throw new InvalidArgumentError('parameters', `${this.#text} takes an object, not ${nameOfKind(parameters)}`);
    const names = parts.map(({ kind, name }) =>
      kind === 'name' ? name : this.#toName(name, Reflect.get(parameters, name)),
    );
    return `/${names.join('/')}`;
  }

  /** A value often comes from a request. It must never lead to another tenant's znode. */
  #toName(parameter: string, value: unknown): string {
    const refuse = (problem: string) => new InvalidArgumentError(parameter, `${this.#text} needs ${problem}`);
    if (Number.isSafeInteger(value)) return String(value);
    if (typeof value !== 'string')
      throw refuse(`a string or a whole number, not ${typeof value === 'number' ? value : nameOfKind(value)}`);
    if (/^\.{0,2}$|\//.test(value) || isWriteMark(value))
      throw refuse(`the name of one znode, not ${JSON.stringify(value)}: check or encode it first`);
    checkRecipePath(`/${value}`, parameter);
    return value;
  }
}

function toTemplatePart(text: string): Part {
  if (!/[{}]/.test(text)) return { kind: 'name', name: text };
  if (/^\{[^{}]+\}$/.test(text)) return { kind: 'parameter', name: text.slice(1, -1) };
  throw new InvalidArgumentError('template', `a parameter must be a whole name, as in /workers/{id}, not ${text}`);
}
