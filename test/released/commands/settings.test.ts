/** Each setting of `zoo.cfg` means what it meant. */
import { readFileSync } from 'node:fs';
import { isDeepStrictEqual } from 'node:util';
import { describe, expect, inject, it } from 'vitest';
import * as current from 'zookeeper-server-ts';
import { importReleased } from '../installed-packages.ts';

const released = await importReleased('zookeeper-server-ts');
const alone = ['dataDir=/data', 'clientPort=2181'];
const member = [...alone, ...[1, 2, 3].map((id) => `server.${id}=host${id}:2888:3888`)];

const settings = readFileSync(new URL('zoo.cfg', import.meta.url), 'utf8').split(/^# (?:Members of|Since).*$/m);
const [ofAll, ofMembers, later] = settings.map((part) => part.split('\n').filter((line) => /^[^#]/.test(line)));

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

/** Corrections: the value that a line gives today, where a release gave a wrong one. */
const CORRECTED = {
  // The line disabled all ACLs. Apache ZooKeeper ignores it: there the setting is called skipACL.
  '0102efa, a server alone, zookeeper.skipACL=yes': { skipAcl: false },
  '0102efa, a member of an ensemble, zookeeper.skipACL=yes': { skipAcl: false },
  // Apache ZooKeeper reads it as a Java property only. A member that accepted more than the others broke a mixed ensemble.
  '0102efa, a member of an ensemble, jute.maxbuffer=4194304': { frameBytesMax: 0xfffff },
};

describe.each([
  ['a server alone', alone, ofAll],
  ['a member of an ensemble', member, [...ofAll, ...ofMembers, ...(inject('commit') === '0102efa' ? [] : later)]],
])('%s', (kind, lines, known) => {
  const before = read(released, lines);

  it.each(known)('%s', (line) => {
    const changed = Object.entries(read(released, [...lines, line])).filter(
      ([name, value]) => !isDeepStrictEqual(value, before[name]),
    );
    expect(read(current, [...lines, line])).toMatchObject({
      ...Object.fromEntries(changed),
      ...CORRECTED[`${inject('commit')}, ${kind}, ${line}`],
    });
  });
});
