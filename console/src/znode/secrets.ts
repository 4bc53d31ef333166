/** Hides values whose names look secret. This guards against onlookers and screenshots; only ACLs deny access. */

export const MASK = '••••••';

const SECRET_NAME =
  /passw(or)?d|passphrase|secret|token(?!iz)|credential|authorization|jaas|(api|access|private|signing|encryption|master|account|license)[-_. ]?key|(^|[^a-z])(pwd|pass)($|[^a-z])|[._-]key$/i;

/** A secret name anywhere in a path counts: `/secrets/db`. */
export const looksSecret = (name: string): boolean => SECRET_NAME.test(name);

export function maskSecrets(text: string): string {
  if (text.includes('PRIVATE KEY-----')) return MASK;
  const masked = isJsonContainer(text) ? maskJson(text) : maskLines(text);
  return masked.replace(/(:\/\/[^\s/:@"]{0,200}:)[^\s/"]{1,200}@/g, `$1${MASK}@`);
}

function isJsonContainer(text: string): boolean {
  try {
    return /^\s*[[{]/.test(text) && JSON.parse(text) !== undefined;
  } catch {
    return false;
  }
}

/** Works on the text, because parsing would round long numbers. Masks every value below a secret key. */
function maskJson(json: string): string {
  const enclosing: boolean[] = [];
  let isSecret = false;
  return json.replace(
    /("[^"\\]*(?:\\.[^"\\]*)*")(\s*:)?|[[\]{}]|[\w.+-]+/g,
    (token, quoted?: string, colon?: string) => {
      if (token === '{' || token === '[') enclosing.push(isSecret);
      else if (token === '}' || token === ']') isSecret = enclosing.pop() ?? false;
      else if (quoted && colon) isSecret = enclosing.at(-1) === true || looksSecret(JSON.parse(quoted));
      else if (isSecret) return `"${MASK}"`;
      else if (quoted) {
        const masked = maskLines(JSON.parse(quoted));
        if (masked.includes(MASK)) return JSON.stringify(masked);
      }
      return token;
    },
  );
}

/** A syntax error names a piece of its input. An “invalid token” or an “expected token” may be a real one. */
const PARSERS_TOKEN = /unexpected tokens?$/i;

/** For properties, YAML, XML and query strings: masks the rest of the line, and the lines that continue it. */
function maskLines(text: string): string {
  let secret: { indent: number; isContinued: boolean } | undefined;
  return text.replace(/.+/g, (line) => {
    const indent = line.length - line.trimStart().length;
    const isContinued = line.endsWith('\\');
    if (secret !== undefined && (secret.isContinued || indent > secret.indent)) {
      secret.isContinued = isContinued;
      return line.slice(0, indent) + MASK;
    }
    secret = undefined;
    for (const { 0: all, 1: name = '', 2: separator, index } of line.matchAll(
      /([\w.-]+)(["']?\s{0,80}[=:>] ?|" value=)?/g,
    )) {
      if (separator === undefined || !looksSecret(name)) continue;
      if (PARSERS_TOKEN.test(line.slice(Math.max(0, index - 16), index + name.length))) continue;
      secret = { indent, isContinued };
      return line.slice(0, index + all.length) + MASK;
    }
    return line;
  });
}
