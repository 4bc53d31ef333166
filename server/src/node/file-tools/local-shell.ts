/** The syntax of the commands that we print for the operator of this machine. No other file knows a shell's syntax. */

export interface Shell {
  /** One argument, in quotes only if it needs them. */
  quoted(word: string): string;
  /** One argument, as `zkServer.sh print-cmd` writes it. */
  inDoubleQuotes(word: string): string;
  /** The first character of a word that no quotes protect. */
  unquotableIn(word: string): string | undefined;
  /** A path of this machine, before it is quoted. */
  path(path: string): string;
  /** The lines that run one command after the other. */
  inTurn(first: string, second: string): string[];
  /** How commands get a variable of the environment. Its value must need no quotes. */
  variable(name: string, value: string): VariableSyntax;
  readonly nullDevice: string;
}

interface VariableSyntax {
  /** Lines that run once, before the commands. */
  readonly before: readonly string[];
  /** Stands in front of each command. */
  readonly prefix: string;
  /** A sentence for the reader. */
  readonly remark?: string;
}

export const localShell = (): Shell => (process.platform === 'win32' ? WINDOWS : POSIX);

const POSIX: Shell = {
  quoted: (word) => (/^[\w./:,-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`),
  inDoubleQuotes: (word) => `"${word.replace(/["$\\`]/g, '\\$&')}"`,
  unquotableIn: () => undefined,
  path: (path) => path,
  inTurn: (first, second) => [`${first} && ${second}`],
  variable: (name, value) => ({ before: [], prefix: `${name}=${value} ` }),
  nullDevice: '/dev/null',
};

/** What cmd and PowerShell have in common. A program can't find out which of them has started it. */
const WINDOWS: Shell = {
  // PowerShell makes an array of words with a comma between them.
  quoted: (word) => (/^[\w./:-]+$/.test(word) ? word : WINDOWS.inDoubleQuotes(word)),
  // The program splits its own command line, and there backslashes are escapes only before a quote.
  inDoubleQuotes: (word) => `"${word.replace(/(\\*)"/g, '$1$1\\"').replace(/\\+$/, '$&$&')}"`,
  unquotableIn: (word) => /[%$`]/.exec(word)?.[0],
  // Slashes also work in Git Bash.
  path: (path) => path.replaceAll('\\', '/'),
  // The PowerShell that comes with Windows has no &&.
  inTurn: (first, second) => [first, second],
  variable: (name, value) => ({
    before: [`set ${name}=${value}`],
    prefix: '',
    remark: `The first line is for cmd. In PowerShell, it is $env:${name}='${value}', and in Git Bash export ${name}=${value}`,
  }),
  nullDevice: 'NUL',
};
