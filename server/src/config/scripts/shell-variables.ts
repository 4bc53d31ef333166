/**
 * Works out the variables that shell scripts would set, without running anything.
 *
 * Invariant: a value is what a shell would have, or it is marked where it may differ (`SOME_VALUE`, `ANY_TEXT`).
 * Conditions are not evaluated, so whatever is assigned in a branch, a loop or a function is marked.
 */
import { ConfigError } from '../config.ts';
import type { Environment } from '../image-variables.ts';
import { ANY_TEXT, isUnknown, type Parameter, type Part, SOME_VALUE, tokensOf, type Word } from './shell-words.ts';

/** Returns undefined if there is no such file. @throws ConfigError if it can't be read */
export type ReadScript = (file: string) => string | undefined;

export interface Assignment {
  readonly name: string;
  readonly value: string;
  /** `file:line`. */
  readonly place: string;
  /** Whether its value has gone into a later one, or into the name of an included file. */
  isUsed: boolean;
}

interface Context {
  readonly place: string;
  /** Whether a shell might skip the command, repeat it, or forget its effect. */
  readonly isDoubtful: boolean;
  /** Whether the values that are read go into another value. */
  readonly usesValues: boolean;
  /** The number of files that include this one. */
  readonly depth: number;
}

const ASSIGNMENT = /^([A-Za-z_]\w*)(\+?)=(.*)$/s;
const OPENS = /^(if|case|for|select|while|until|\{)$/;
const CLOSES = /^(fi|esac|done|\})$/;
const PRECEDES_COMMAND = /^(if|while|until|then|elif|else|do|\{|!|time|command|builtin)$/;
const DECLARES = /^(export|declare|typeset|readonly|local)$/;
/** Commands that can set any variable. Other programs can't change the shell's variables. */
const SETS_ANYTHING =
  /^(eval|read|mapfile|readarray|getopts|trap|alias|exec|printf -v|(declare|typeset|local) -\w*n)\b/;
const HAS_NO_EFFECT = /^(\[\[?|test|:|true|false)$/;
/** Variables of bash, and of the scripts that include these files. */
const ONLY_SHELL_KNOWS =
  /^([0#?$!]|BASH\w*|HOSTNAME|HOSTTYPE|OSTYPE|E?UID|PPID|PWD|RANDOM|ZOOBIN(DIR)?|ZOOKEEPER_PREFIX)$/;
const DEPTH_MAX = 8;
const VALUE_LENGTH_MAX = 1024 * 1024;

export class ShellVariables {
  /** In the order of the scripts. */
  readonly assignments: Assignment[] = [];
  /** The commands that a shell would have run. */
  readonly skipped: { readonly source: string; readonly place: string }[] = [];
  /** The variables that were read without being set, each with the first such place. */
  readonly missing = new Map<string, string>();
  readonly #values: Map<string, string | undefined>;
  readonly #read: ReadScript;

  constructor(environment: Environment, read: ReadScript) {
    this.#values = new Map(Object.entries(environment));
    this.#read = read;
  }

  get(name: string): string | undefined {
    return this.#values.get(name);
  }

  /** Sets a variable as the including script would. */
  set(name: string, value: string): void {
    this.#values.set(name, value);
  }

  /** @throws ConfigError for what only a shell could follow */
  include(file: string, script: string, outer = { isDoubtful: false, depth: 0 }): void {
    const blocks: string[] = [];
    let mayHaveEnded = false;
    for (const { words, before, after } of commandsOf(script, file)) {
      const command = withoutKeywords(words, blocks);
      const [first] = command;
      const isPattern = after === '()' || (blocks.at(-1) === 'case' && (after === ')' || after === '|'));
      const isJoined = /^(&&|\|\|?)$/.test(before) || /^[|&]$/.test(after);
      const isDoubtful: boolean = outer.isDoubtful || mayHaveEnded || isJoined || blocks.length > 0;
      if (first !== undefined && /^(return|exit)$/.test(first.source)) {
        if (!isDoubtful) return void this.skipped.push(rest(script, file, first.line));
        mayHaveEnded = true;
      } else if (first !== undefined && !isPattern) {
        this.#run(command, { place: `${file}:${first.line}`, isDoubtful, usesValues: true, depth: outer.depth });
      }
      if (after === '(') blocks.push(after);
      else if (after === ')' && blocks.at(-1) === '(') blocks.pop();
    }
    if (blocks.length > 0) throw new ConfigError(`${file}: "${blocks.at(-1)}" is not closed: add its end`);
  }

  #run(words: readonly Word[], context: Context): void {
    const { place } = context;
    // Assignments in front of a command hold only for that command.
    const start = words.findIndex(({ source }) => !ASSIGNMENT.test(source));
    const [first, ...others] = start < 0 ? [] : words.slice(start);
    if (first === undefined) {
      for (const { parts } of words) this.#declare(this.#expand(parts, context), context);
      return;
    }
    const name = this.#expand(first.parts, { ...context, usesValues: false });
    if (name === '.' || name === 'source') return this.#source(others[0], context);
    if (name === 'for' || name === 'select') return this.#assign(others[0]?.source ?? '', ANY_TEXT, context);
    if (name.includes(ANY_TEXT) || SETS_ANYTHING.test(`${name} ${others[0]?.source}`)) throw needsShell(place);
    const source = words.map((word) => word.source).join(' ');
    const usesValues = DECLARES.test(name);
    const operands = others.map(({ parts }) => this.#expand(parts, { ...context, usesValues }));
    if (name === 'unset') for (const each of operands) this.#assign(each, undefined, context);
    else if (usesValues) {
      const understood = operands.map((operand) => this.#declare(operand, context));
      if (understood.includes(false) || start > 0) this.skipped.push({ source, place });
    } else if (start > 0 || !(HAS_NO_EFFECT.test(name) || /^set( [-+]\w+| pipefail)*$/.test(source))) {
      this.skipped.push({ source, place });
    }
  }

  /** Takes `NAME=value`, or another operand of `export`. @returns false for anything else */
  #declare(text: string, context: Context): boolean {
    const [, name, plus, value = ''] = ASSIGNMENT.exec(text) ?? [];
    if (name === undefined && isUnknown(text)) throw needsShell(context.place);
    if (name === undefined) return /^([A-Za-z_]\w*|-[a-z]+|--)$/.test(text);
    this.#assign(name, (plus === '' ? '' : (this.#valueOf(name, context) ?? '')) + value, context);
    return true;
  }

  #assign(name: string, wanted: string | undefined, { place, isDoubtful }: Context): void {
    const value = isDoubtful ? eitherOf(this.#values.get(name) ?? '', wanted ?? '') : wanted;
    if (value !== undefined && value.length > VALUE_LENGTH_MAX)
      throw new ConfigError(`${place}: ${name} is longer than 1 MiB: shorten it`);
    this.#values.set(name, value);
    this.assignments.push({ name, value: value ?? '', place, isUsed: false });
  }

  #source(word: Word | undefined, context: Context): void {
    const { place, isDoubtful, depth } = context;
    const file = this.#expand(word?.parts ?? [ANY_TEXT], context);
    if (isUnknown(file)) throw new ConfigError(`${place}: only a shell could find the included file: write its path`);
    if (depth >= DEPTH_MAX) throw new ConfigError(`${place}: the files include each other: remove this line`);
    const script = this.#read(file);
    if (script !== undefined) this.include(file, script, { isDoubtful, depth: depth + 1 });
    // A condition usually tests whether the file exists.
    else if (!isDoubtful) throw new ConfigError(`${place}: ${file} is missing: create it, or remove this line`);
  }

  #expand(parts: readonly Part[], context: Context): string {
    return parts.map((part) => (typeof part === 'string' ? part : this.#substitute(part, context))).join('');
  }

  #substitute({ name, operator = '', operand = [] }: Parameter, context: Context): string {
    const value = this.#valueOf(name, context);
    const { place, usesValues } = context;
    if (operator === '') {
      if (value === undefined && usesValues && !this.missing.has(name)) this.missing.set(name, place);
      return value ?? '';
    }
    const isSet = operator.startsWith(':') ? Boolean(value) : value !== undefined;
    const other = (): string => this.#expand(operand, context);
    if (operator.endsWith('?') && !isSet) throw new ConfigError(`${place}: ${name} is not set: set it`);
    if (operator.endsWith('?')) return value ?? '';
    const ifSet = operator.endsWith('+') ? other() : (value ?? '');
    if (isSet && !isUnknown(ifSet + value)) return ifSet;
    const otherwise = operator.endsWith('+') ? '' : other();
    const result = isSet ? eitherOf(ifSet, otherwise) : otherwise;
    if (operator.endsWith('=')) this.#assign(name, result, context);
    return result;
  }

  #valueOf(name: string, { usesValues }: Context): string | undefined {
    const assignment = this.assignments.findLast((each) => each.name === name);
    if (assignment !== undefined && usesValues) assignment.isUsed = true;
    if (/^[1-9@*]$/.test(name)) return ANY_TEXT;
    return this.#values.get(name) ?? (ONLY_SHELL_KNOWS.test(name) ? SOME_VALUE : undefined);
  }
}

const needsShell = (place: string): ConfigError =>
  new ConfigError(`${place}: this command may set any variable, and needs a shell: write NAME="value" instead`);

/** What follows a `return`. */
const rest = (script: string, file: string, line: number) => ({
  source: script
    .split(/\r\n?|\n/)
    .slice(line)
    .join('\n')
    .replace(/^\s*#[^\n]*/gm, ''),
  place: `${file}:${line}`,
});

/** A value that covers both. In lists of flags, only the words that differ are marked. */
function eitherOf(one: string, other: string): string {
  if (one === other) return one;
  if ([one, other].every((text) => !/^-|\s/.test(text) && !text.includes(ANY_TEXT))) return SOME_VALUE;
  const [ones, others] = [new Set(one.split(/\s+/)), new Set(other.split(/\s+/))];
  const marked = (word: string): string =>
    word === '' || (ones.has(word) && others.has(word)) ? word : word + SOME_VALUE;
  const gone = [...ones].filter((word) => !others.has(word) && word !== '');
  return [...gone, ...other.split(/\s+/)].map(marked).join(' ');
}

/** The simple commands of a script, each with the operators around it. */
function* commandsOf(script: string, file: string): Generator<{ words: Word[]; before: string; after: string }> {
  let words: Word[] = [];
  let before = '\n';
  for (const token of tokensOf(`${script}\n\n`, file)) {
    if (token.kind === 'word') words.push(token);
    // A line may end after `&&`.
    else if (token.text !== '\n' || words.length > 0) {
      const after = token.text.replace(/^\(\s+\)$/, '()');
      yield { words, before, after };
      words = [];
      before = after;
    }
  }
}

/** Drops the keywords in front of a command, and notes in `blocks` what they open and close. */
function withoutKeywords(words: readonly Word[], blocks: string[]): readonly Word[] {
  const keyword = words[0]?.source ?? '';
  if (OPENS.test(keyword)) blocks.push(keyword);
  if (CLOSES.test(keyword)) blocks.pop();
  if (keyword === 'case' || CLOSES.test(keyword)) return [];
  if (keyword === 'function') return withoutKeywords(words.slice(2), blocks);
  return PRECEDES_COMMAND.test(keyword) ? withoutKeywords(words.slice(1), blocks) : words;
}
