import { validatePath } from 'zookeeper-client-ts';
import { Refusal } from './refusal.ts';
import { messageOf } from './wording.ts';

/** Reads an untrusted JSON object. Every method throws a {@link Refusal} that names the field. */
export class Fields {
  readonly #object: object;
  readonly #place: string;

  constructor(value: unknown, place: string) {
    if (typeof value !== 'object' || value === null) throw new Refusal(400, `${place} must be an object.`);
    this.#object = value;
    this.#place = place;
  }

  static parse(json: string, place: string): Fields {
    try {
      return new Fields(JSON.parse(json), place);
    } catch {
      // The parser's message quotes the text, which may hold a password.
      throw new Refusal(400, `${place} is not a JSON object.`);
    }
  }

  has(name: string): boolean {
    return this.#get(name) !== undefined;
  }

  flag(name: string): boolean {
    return this.#get(name) === true;
  }

  text(name: string, fallback?: string): string {
    const value = this.#get(name) ?? fallback;
    return typeof value === 'string' ? value : this.#refuse(name, 'must be text');
  }

  count(name: string): number {
    const value = this.#get(name);
    return typeof value === 'number' && Number.isSafeInteger(value) && value >= 0
      ? value
      : this.#refuse(name, 'must be a whole number from 0 on');
  }

  path(name: string): string {
    const path = this.text(name);
    const problem = problemOfPath(path);
    return problem === undefined ? path : this.#refuse(name, `is wrong: ${problem}`);
  }

  base64(name: string): string {
    const text = this.text(name);
    return Buffer.from(text, 'base64').toString('base64') === text ? text : this.#refuse(name, 'must be base64');
  }

  object(name: string): Fields {
    return new Fields(this.#get(name), `${this.#place}: ${name}`);
  }

  objects(name: string): Fields[] {
    return this.#list(name).map((value, index) => new Fields(value, `${this.#place}: ${name}[${index}]`));
  }

  texts(name: string): string[] {
    return this.#list(name).map((value) => (typeof value === 'string' ? value : this.#refuse(name, 'must hold text')));
  }

  #list(name: string): unknown[] {
    const value = this.#get(name);
    return Array.isArray(value) ? value : this.#refuse(name, 'must be a list');
  }

  #get(name: string): unknown {
    return Reflect.get(this.#object, name);
  }

  #refuse(name: string, problem: string): never {
    throw new Refusal(400, `${this.#place}: ${name} ${problem}.`);
  }
}

export function problemOfPath(path: string): string | undefined {
  try {
    validatePath(path);
    return undefined;
  } catch (error) {
    return messageOf(error);
  }
}
