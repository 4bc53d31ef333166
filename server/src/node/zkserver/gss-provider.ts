import { resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { type GssProvider, toError } from 'zookeeper-protocol-ts/internal';
import { backslashWarnings, withWarnings } from '../../config/lone-backslashes.ts';
import { GSS_PROVIDER_KEY } from '../../config/sasl-settings.ts';
import { badSetting, type Setting } from '../../config/settings.ts';

/** Imports the module that `sasl.gssProvider` names, if any. @throws ConfigError */
export async function loadGssProvider(settings: readonly Setting[]): Promise<GssProvider | undefined> {
  const setting = settings.findLast(({ key }) => key === GSS_PROVIDER_KEY);
  if (setting === undefined) return undefined;
  const loaded: { default?: GssProvider } = await import(pathToFileURL(setting.value).href).catch((error) => {
    const warnings = backslashWarnings([setting], resolve);
    throw withWarnings(badSetting(setting, toError(error).message), warnings);
  });
  if (loaded.default === undefined) throw badSetting(setting, `${setting.value} has no default export`);
  return loaded.default;
}
