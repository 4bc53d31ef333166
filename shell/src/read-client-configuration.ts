import { configure } from './client-configuration.ts';
import { ClientProperties } from './client-properties.ts';
import type { ShellOptions } from './commands/shell-options.ts';

/** Reads the Java client's properties from the file and from `CLIENT_JVMFLAGS`. */
export const readClientConfiguration = (
  file: string | undefined,
  env: NodeJS.ProcessEnv,
  warn: (line: string) => void,
): Promise<Pick<ShellOptions, 'tls' | 'sasl' | 'frameBytesMax'>> =>
  configure({}, new ClientProperties(file, env), warn);
