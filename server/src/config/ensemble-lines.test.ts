import { describe, expect, it } from 'vitest';
import { toServerId } from 'zookeeper-protocol-ts';
import { EnsembleLineError, EnsembleLines } from './ensemble-lines.ts';

const taken = (lines: Record<string, string>): EnsembleLines => {
  const all = new EnsembleLines();
  for (const [key, value] of Object.entries(lines)) all.take(key, value);
  return all;
};

const ensembleOf = (lines: Record<string, string>) => taken(lines).complete({ standaloneEnabled: true });

const THREE = { 'server.1': 'a:1:2', 'server.2': 'b:1:2', 'server.3': 'c:1:2:participant' };
const hasQuorum = (lines: Record<string, string>, ...ids: number[]) =>
  ensembleOf(lines)?.hasQuorum((id) => ids.includes(id));

describe('the lines of an ensemble', () => {
  it('name voters and observers, hosts, addresses in brackets and client ports, and are told again as the original does', () => {
    const lines = { ...THREE, 'server.4': '[::1]:2888:3888:observer;127.0.0.1:2181' };
    expect(ensembleOf(lines)?.text.split('\n')).toEqual([
      'server.1=a:1:2:participant',
      'server.2=b:1:2:participant',
      'server.3=c:1:2:participant',
      'server.4=[::1]:2888:3888:observer;127.0.0.1:2181',
      'version=0',
    ]);
    expect(ensembleOf(lines)?.voters).toEqual([1, 2, 3]);
  });

  it('make a quorum of more than half of the voters, whatever observers say', () => {
    expect(hasQuorum(THREE, 1, 3)).toBe(true);
    expect(hasQuorum({ ...THREE, 'server.4': 'd:1:2:observer' }, 1, 4)).toBe(false);
    expect(hasQuorum({ ...THREE, 'server.4': 'd:1:2' }, 1, 4)).toBe(false);
  });

  it('make a quorum of groups, each by weight; who has none counts for nothing', () => {
    const grouped = {
      ...THREE,
      'server.4': 'd:1:2',
      'group.1': '1:2',
      'group.2': '3',
      'group.3': '4',
      'weight.4': '0',
      'weight.1': '3',
    };
    expect(hasQuorum(grouped, 1, 3)).toBe(true);
    expect(hasQuorum(grouped, 2, 3)).toBe(false);
    expect(hasQuorum(grouped, 1, 4)).toBe(false);
    expect(ensembleOf(grouped)?.weightOf(toServerId(4))).toBe(0);
  });

  it('may end in colons that mean nothing', () => {
    const lines = { 'server.1': 'a:1:2:', 'server.2': 'b:1:2:observer:;2181', 'group.1': '1:' };
    expect(ensembleOf(lines)?.text.split('\n').slice(0, 3)).toEqual([
      'server.1=a:1:2:participant',
      'server.2=b:1:2:observer;0.0.0.0:2181',
      'group.1=1',
    ]);
  });

  it('of one server leave it alone, unless it is to be an ensemble', () => {
    const one = taken({ 'server.1': 'a:1:2' });
    expect(one.complete({ standaloneEnabled: true })).toBeUndefined();
    expect(one.complete({ standaloneEnabled: false })?.isAlone).toBe(false);
  });

  it.each<[string, Record<string, string>]>([
    ['the number that stands for none', { 'server.-1': 'a:1:2' }],
    ['a number that is not exact', { 'server.9007199254740993': 'a:1:2' }],
    ['no number', { 'server.x': 'a:1:2' }],
    ['one port', { 'server.1': 'a:1' }],
    ['a port that is none', { 'server.1': 'a:1:70000' }],
    ['an unknown role', { 'server.1': 'a:1:2:boss' }],
    ['addresses of several roles', { 'server.1': 'a:1:2|b:1:2:observer' }],
    ['one port for both', { 'server.1': 'a:2888:2888' }],
    ['three client ports', { 'server.1': 'a:1:2;3;4;5' }],
    ['one client port for plain text and TLS', { 'server.1': 'a:1:2;3;3' }],
    ['a weight that is none', { 'weight.1': 'much' }],
    ['a server in two groups', { 'group.1': '1', 'group.2': '1' }],
    ['a voter in no group', { ...THREE, 'group.1': '1:2' }],
    ['observers only', { 'server.1': 'a:1:2:observer', 'server.2': 'b:1:2:observer' }],
    ['groups without servers', { 'group.1': '1' }],
  ])('are refused with %s', (_, lines) => {
    expect(() => ensembleOf(lines)).toThrow(EnsembleLineError);
  });

  it('count once for each server, the last one, and leave other lines to others', () => {
    const lines = taken({ 'server.1': 'a:1:2', 'server.2': 'b:1:2', 'server.01': 'c:1:2' });
    expect(lines.complete({ standaloneEnabled: true })?.member(toServerId(1))?.quorumAddress.host).toBe('c');
    expect(lines.take('tickTime', '2000')).toBe(false);
  });

  it('take the numbers that the original takes: also 0, above 255, and negative ones', () => {
    const lines = { 'server.0': 'a:1:2', 'server.+7': 'b:1:2', 'server.1000': 'c:1:2', 'server.-2': 'd:1:2' };
    expect(ensembleOf(lines)?.voters).toEqual([-2, 0, 7, 1000]);
  });

  it('name several addresses of one server, and an empty host for the loopback', () => {
    const ensemble = ensembleOf({ ...THREE, 'server.1': 'z:1:2|[::1]:3:4:participant;2181;', 'server.2': ':1:2' });
    expect(ensemble?.text.split('\n').slice(0, 2)).toEqual([
      'server.1=[::1]:3:4|z:1:2:participant;0.0.0.0:2181',
      'server.2=localhost:1:2:participant',
    ]);
  });

  it('have a version, which is hexadecimal', () => {
    expect(
      ensembleOf({ ...THREE, version: '100000000' })
        ?.text.split('\n')
        .at(-1),
    ).toBe('version=100000000');
  });
});
