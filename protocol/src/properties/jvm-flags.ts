/** The properties in a line of JVM flags: each `-Dname=value`, of which the value may be quoted. */
export function propertiesOfJvmFlags(flags: string): ReadonlyMap<string, string> {
  const properties = new Map<string, string>();
  for (const word of flags.match(/(?:[^\s"']|"[^"]*"|'[^']*')+/g) ?? []) {
    const [, name, value] = /^-D([^=]+)=?(.*)$/s.exec(word.replace(/"([^"]*)"|'([^']*)'/g, '$1$2')) ?? [];
    if (name !== undefined) properties.set(name, value ?? '');
  }
  return properties;
}
