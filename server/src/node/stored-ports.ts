import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ServerConfig } from '../config/config.ts';
import { listsAfter, STORED_LIST_STEM } from '../quorum/membership/dynamic-config-files.ts';
import { ListedPorts } from '../quorum/membership/listed-ports.ts';
import { versionFolder } from './data-folders.ts';

/** For tools that look for a running server: the member lists in its data folder may have moved its client ports. */
export function withStoredPorts(config: ServerConfig): ServerConfig {
  const { ensemble, reconfigEnabled, dataDir } = config;
  if (ensemble === undefined || !reconfigEnabled) return config;
  const name = versionFolder(dataDir);
  const read = (file: string) => readFileSync(join(name, file));
  try {
    const later = listsAfter(ensemble, STORED_LIST_STEM, { name, names: readdirSync(name), read });
    const { address, secureAddress } = ListedPorts.after(config, later, undefined);
    const secure = secureAddress && {
      secureClientPort: secureAddress.port,
      secureClientPortAddress: secureAddress.host,
    };
    return { ...config, clientPort: address.port, clientPortAddress: address.host, ...secure };
  } catch {
    // The folder is missing, or closed to this user. The configured ports are the best guess then.
    return config;
  }
}
