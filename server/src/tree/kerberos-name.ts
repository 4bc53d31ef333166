/** `name[/host]@realm`. */
export interface KerberosName {
  readonly name: string;
  readonly host: string | undefined;
  readonly realm: string;
}

export function parseKerberosName(text: string): KerberosName | undefined {
  const [, name, host, realm] = /^([^/@]*)(?:\/([^/@]*))?@([^/@]*)$/.exec(text) ?? [];
  return name === undefined || realm === undefined ? undefined : { name, host, realm };
}
