/** Hides the secrets of a configuration from everybody who can reach the AdminServer. */
import { logicalLines, readKey } from 'zookeeper-protocol-ts/internal';

const MASK = '********';

/** By name, so that it also covers settings which this version doesn't know. */
const SECRET_NAME = /passw|passphrase|pwd|secret|superdigest|credential|jaas\.config|(pass|token|key)$/i;

/** The value to show for a setting. */
export const maskedValue = (key: string, value: string): string => (SECRET_NAME.test(key) ? MASK : maskedText(value));

/** The text of a zoo.cfg without secrets. Other lines stay as they are. */
export const maskedConfiguration = (text: string): string =>
  logicalLines(text)
    .map(({ logical, source }) => {
      const key = readKey(logical);
      const masked = /^[^#!]/.test(logical) && SECRET_NAME.test(key) ? `${key}=${MASK}` : maskedText(logical);
      return masked === logical ? source : masked + (/(\r\n|\r|\n)$/.exec(source)?.[0] ?? '');
    })
    .join('');

/** Masks secrets in a comment or a value: a disabled setting, a Java flag, a password in a URL. */
function maskedText(text: string): string {
  const assignments = [...text.matchAll(/([\w.-]+)(\s*[=:]|\s)/g)];
  // A space counts as a separator only after a dotted name: comments have sentences.
  const secret = assignments.find(
    ([, name = '', separator = '']) => SECRET_NAME.test(name) && (separator.trim() !== '' || /\.\w/.test(name)),
  );
  const shown = secret === undefined ? text : text.slice(0, secret.index + secret[0].length) + MASK;
  return shown.replace(/(\/\/[^\s/:@]*:)[^\s/]*@/g, `$1${MASK}@`);
}
