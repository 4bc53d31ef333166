/** What the shell shares with `zkconsole`. This is not a public API. */
import { configure } from './client-configuration.ts';
import { ClientProperties } from './client-properties.ts';
import type { ShellOptions } from './invocation.ts';

export { toHostList } from '../ensemble/ensemble-config.ts';
export { hostName, parseConnectString } from '../session/connect-string.ts';
export { withTls } from '../tls/tls-transport.ts';
export { VERSION } from './commands/version.ts';

/** Reads the Java client's properties from the file and from `CLIENT_JVMFLAGS`. */
export const readClientConfiguration = (
  file: string | undefined,
  env: NodeJS.ProcessEnv,
  warn: (line: string) => void,
): Promise<Pick<ShellOptions, 'tls' | 'sasl' | 'frameBytesMax'>> =>
  configure({}, new ClientProperties(file, env), warn);
