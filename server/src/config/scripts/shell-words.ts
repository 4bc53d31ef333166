/** Cuts a shell script into words and operators (POSIX, "Token Recognition"). It runs nothing. */
import { isMisread, NOT_UTF8 } from 'zookeeper-protocol-ts/internal';
import { ConfigError } from '../config.ts';

/** Stands for text that only a shell could compute, and that stays within its word: a host name, a number. */
export const SOME_VALUE = '\u0001';
/** Stands for text that only a shell could compute, and that may be anything, also several flags. */
export const ANY_TEXT = '\u0000';

export const isUnknown = (text: string): boolean => text.includes(SOME_VALUE) || text.includes(ANY_TEXT);

/** `$name`, or `${name:-operand}` with one of the operators `-`, `=`, `+` and `?`, each with or without the colon. */
export interface Parameter {
  readonly name: string;
  readonly operator?: string;
  readonly operand?: readonly Part[];
}

/** A piece of a word, without its quotes. */
export type Part = string | Parameter;

export interface Word {
  readonly kind: 'word';
  readonly parts: readonly Part[];
  /** As it was written. */
  readonly source: string;
  readonly line: number;
}

export type Token = Word | { readonly kind: 'operator'; readonly text: string };

/** @throws ConfigError, which quotes nothing of the script: it may hold passwords */
export function tokensOf(script: string, file: string): Token[] {
  return new Scanner(script.replace(/\r\n?/g, '\n'), file).tokens();
}

/** Programs that print one word, and arithmetic. */
const PRINTS_ONE_WORD = /^(\s*(hostname|date|nproc|pwd|dirname|basename|id|whoami|uname|expr)\b[^;|&\n]*|\(.*\))$/;

const outputOf = (command: string): string =>
  PRINTS_ONE_WORD.test(command) && !command.includes('-D') ? SOME_VALUE : ANY_TEXT;

class Scanner {
  readonly #text: string;
  readonly #file: string;
  #at = 0;
  /** The line on which the current word begins. */
  #line = 1;

  constructor(text: string, file: string) {
    this.#text = text;
    this.#file = file;
  }

  tokens(): Token[] {
    const tokens: Token[] = [];
    while (this.#at < this.#text.length) {
      const start = this.#at;
      if (this.#take(/([^\S\n]|\\\n)+|#[^\n]*/y) === undefined) {
        const text = this.#take(/&&|\|\||\(\s*\)|[;|()\n]|&(?!>)/y);
        tokens.push(text === undefined ? this.#word() : { kind: 'operator', text });
      }
      this.#line += this.#text.slice(start, this.#at).split('\n').length - 1;
    }
    return tokens;
  }

  #word(): Word {
    const start = this.#at;
    const parts: Part[] = [this.#take(/\w+\+?=/y) ?? ''];
    if (this.#take(/~(?=\/)/y)) parts.push({ name: 'HOME' });
    // An array.
    else if (this.#at > start && this.#take(/\(/y)) parts.push(ANY_TEXT, this.#enclosed('(', ')'));
    while (this.#at < this.#text.length && !this.#isAt(/[\s;|()]|&(?!>)/y)) {
      if (this.#isAt(/<</y)) throw this.#error('a here-document needs a shell: remove it');
      for (const part of this.#piece({ isQuoted: false })) parts.push(part);
    }
    return { kind: 'word', parts, source: this.#text.slice(start, this.#at), line: this.#line };
  }

  /** Takes at least one character. */
  #piece({ isQuoted }: { readonly isQuoted: boolean }): Part[] {
    if (this.#take(/\\\n/y)) return [];
    const escaped = this.#take(isQuoted ? /\\[$`"\\]/y : /\\./y);
    if (escaped !== undefined) return [this.#literal(escaped.slice(1))];
    if (this.#take(/"/y)) return this.#until('"', { isQuoted: true });
    if (!isQuoted && this.#take(/\$'(\\.|[^'\\])*'/y)) return [ANY_TEXT];
    if (!isQuoted && this.#take(/'/y)) return [this.#literal(this.#enclosed("'", "'"))];
    if (this.#take(/`/y)) return [outputOf(this.#enclosed('`', '`'))];
    if (this.#take(/\$\(/y)) return [outputOf(this.#enclosed('(', ')'))];
    if (this.#take(/\$\{/y)) return [this.#braced({ isQuoted })];
    const name = this.#take(/\$([A-Za-z_]\w*|[\d@*#?$!])/y)?.slice(1);
    return [name === undefined ? this.#literal(this.#take(/[\w.,:=/-]+|[<>]&|[\s\S]/y) ?? '') : { name }];
  }

  #literal(text: string): string {
    if (isMisread(text)) throw this.#error(NOT_UTF8);
    return text;
  }

  #braced(quoting: { readonly isQuoted: boolean }): Part {
    const name = this.#take(/[A-Za-z_]\w*(?=\}|:?[-=+?])/y);
    if (name === undefined) {
      this.#enclosed('{', '}');
      return ANY_TEXT;
    }
    return { name, operator: this.#take(/:?[-=+?]/y) ?? '', operand: this.#until('}', quoting) };
  }

  #until(end: string, quoting: { readonly isQuoted: boolean }): Part[] {
    const parts: Part[] = [];
    while (this.#text[this.#at] !== end) {
      if (this.#at >= this.#text.length) throw this.#unclosed(end);
      for (const part of this.#piece(quoting)) parts.push(part);
    }
    this.#at++;
    return parts;
  }

  /** The text up to the matching `close`, as it was written. */
  #enclosed(open: string, close: string): string {
    const start = this.#at;
    for (let depth = 1; this.#at < this.#text.length;) {
      if (open !== close && this.#take(/\\[\s\S]|'[^']*'/y)) continue;
      const sign = this.#text[this.#at++];
      if (sign === close) depth--;
      else if (sign === open) depth++;
      if (depth === 0) return this.#text.slice(start, this.#at - 1);
    }
    throw this.#unclosed(close);
  }

  #isAt(pattern: RegExp): boolean {
    pattern.lastIndex = this.#at;
    return pattern.test(this.#text);
  }

  #take(pattern: RegExp): string | undefined {
    pattern.lastIndex = this.#at;
    const found = pattern.exec(this.#text)?.[0];
    this.#at += found?.length ?? 0;
    return found;
  }

  #unclosed(end: string): ConfigError {
    return this.#error(`the closing ${end} is missing: add it`);
  }

  #error(problem: string): ConfigError {
    return new ConfigError(`${this.#file}:${this.#line}: ${problem}`);
  }
}
