import { shareClasses } from '../copies.ts';

/** An `ssl.*` setting or its file can't be used. The message names the setting, the file and the cause, and never a password. */
export class TlsSettingError extends Error {
  override readonly name = 'TlsSettingError';
  readonly code = 'TLS_SETTING';
}

shareClasses({ TlsSettingError });
