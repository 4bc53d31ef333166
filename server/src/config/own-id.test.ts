import { expect, it } from 'vitest';
import { EnsembleLines } from './ensemble-lines.ts';
import { type IdSources, ownIdIn } from './own-id.ts';

function idOf(sources: Partial<IdSources>) {
  const lines = new EnsembleLines();
  for (const [index, host] of ['zk-1.zk.svc', 'zk-10.zk.svc', 'ZK3', 'twin', 'twin'].entries())
    lines.take(`server.${index + 1}`, `${host}:${10 + index}:${20 + index}`);
  const ensemble = lines.complete({ standaloneEnabled: true }) ?? expect.unreachable();
  return ownIdIn(ensemble, { myidFile: '/data/myid', myid: undefined, ...sources });
}

it.each([
  [{ hostName: 'zk-1' }, 1],
  [{ hostName: 'zk-10' }, 2],
  [{ hostName: 'zk-10.zk.svc.cluster.local' }, 2],
  [{ hostName: 'zk3' }, 3],
  [{ hostName: 'zk-1', variable: '2' }, 2],
  [{ hostName: 'zk-1', variable: '2', myid: '2\n' }, 2],
  [{ hostName: 'twin', myid: '5' }, 5],
  [{ hostName: 'laptop', fallback: '1' }, 1],
])('with %j, the id is %i', (sources, id) => {
  expect(idOf({ ...sources, isStrict: true })).toEqual({ id, place: expect.any(String) });
});

it.each([
  [{ hostName: 'zk' }, 'no member has the host name zk: write'],
  [{ hostName: 'twin' }, 'several members have the host name twin'],
  [{ variable: 'zk-1' }, 'ZOO_MY_ID: "zk-1" is not the number of a server'],
  [{ myid: '', variable: '1' }, '/data/myid: "" is not the number of a server'],
])('with %j, the server does not guess', (sources, message) => expect(() => idOf(sources)).toThrow(message));

it.each([{ variable: '1' }, { hostName: 'zk-1' }])(
  'a myid that disagrees with %j is refused, or wins with a warning',
  (other) => {
    const problem = /belongs to server 2, but .* means server 1/;
    expect(() => idOf({ myid: '2', ...other, isStrict: true })).toThrow(problem);
    expect(idOf({ myid: '2', ...other })).toMatchObject({ id: 2, warning: expect.stringMatching(problem) });
  },
);
