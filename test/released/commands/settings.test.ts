/** Each setting of `zoo.cfg` means what it meant. */
import { readFileSync } from 'node:fs';
import { isDeepStrictEqual } from 'node:util';
import * as current from 'curator-ts/server';
import { describe, expect, it } from 'vitest';
import { importReleased } from '../installed.ts';

const released = await importReleased('./server');
const alone = ['dataDir=/data', 'clientPort=2181'];
const member = [...alone, ...[1, 2, 3].map((id) => `server.${id}=host${id}:2888:3888`)];

const settings = readFileSync(new URL('zoo.cfg', import.meta.url), 'utf8').split(/^# Members of.*$/m);
const [ofAll, ofMembers] = settings.map((part) => part.split('\n').filter((line) => /^[^#]/.test(line)));

/** Which of the first three servers are enough. */
const quorumsOf = (ensemble) =>
  [[1], [2], [1, 2], [1, 3], [2, 3]].filter((ids) => ensemble.hasQuorum((id) => ids.includes(id)));

/** The configuration as plain data: what is inside of classes, maps and sets included. */
function read({ parseZooCfg }, lines) {
  const { config } = parseZooCfg(lines.join('\n'), { file: 'zoo.cfg', readMyid: () => '1\n' });
  const text = JSON.stringify(config, (key, value) => {
    // Only shown to operators, in the answer of `environment`.
    if (key === 'systemProperties') return undefined;
    if (value instanceof Map || value instanceof Set) return [...value];
    if (value?.voters) return { ...value, members: [...value.members], quorums: quorumsOf(value) };
    if (value === '0.0.0.0' || value === '::') return 'all addresses';
    return typeof value === 'bigint' ? `${value}` : value;
  });
  return JSON.parse(text);
}

describe.each([
  ['a server alone', alone, ofAll],
  ['a member of an ensemble', member, [...ofAll, ...ofMembers]],
])('%s', (_, lines, known) => {
  const before = read(released, lines);

  it.each(known)('%s', (line) => {
    const changed = Object.entries(read(released, [...lines, line])).filter(
      ([name, value]) => !isDeepStrictEqual(value, before[name]),
    );
    expect(read(current, [...lines, line])).toMatchObject(Object.fromEntries(changed));
  });
});
