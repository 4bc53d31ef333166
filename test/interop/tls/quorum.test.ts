/** TLS between our servers and Apache's. */
import { appendFile } from 'node:fs/promises';
import { connect } from 'node:net';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { java } from '../../support/apache/ensemble-runners.fixture.ts';
import { expectOneTree, Writers } from '../../support/ensemble/ensemble-checks.fixture.ts';
import { EnsembleOfProcesses, ours, settingsWith } from '../../support/ensemble/ensemble-processes.fixture.ts';
import { authority, exchange, HOST, writeStores } from '../../support/server/tls.fixture.ts';
import { lacksJavaTls, WITH_NETTY } from './netty.fixture.ts';

it.skipIf(lacksJavaTls)(
  'a mixed ensemble moves to TLS one server at a time under writes, and then elects leaders of both kinds',
  async () => {
    // Java's server has a peer with a smaller id and one with a larger id.
    await using ensemble = await EnsembleOfProcesses.start({
      runners: [ours, (zooCfg) => [...java(zooCfg), WITH_NETTY], ours],
      settings: settingsWith('syncLimit=25'),
    });
    await using writers = await Writers.start(ensemble.connectString, '/written', { pauseMs: 10 });
    for (const step of ['portUnification=true', 'sslQuorum=true', 'portUnification=false']) {
      for (const member of ensemble.members) {
        const stores = writeStores(
          member.folder,
          'ssl.quorum',
          authority.issue({ subject: `CN=zk${member.id}`, hosts: [HOST] }),
        );
        await appendFile(join(member.folder, 'zoo.cfg'), [...stores, step, ''].join('\n'));
        await ensemble.restart(member);
        await ensemble.untilServing();
        await writers.go(10);
      }
    }
    const written = await writers.stop();
    await expectOneTree(ensemble, written);

    // Without writes, the survivor with the larger id wins. So servers 2 and 3 take turns.
    const [first, apache, last] = ensemble.members;
    const leaders = new Set([await ensemble.leader()]);
    for (let round = 0; round < 10 && !(leaders.has(apache) && leaders.size > 1); round++) {
      const leader = await ensemble.leader();
      await leader.kill();
      leaders.add(await ensemble.leader());
      await ensemble.startAll();
    }
    expect([leaders.has(apache), leaders.has(first) || leaders.has(last)]).toEqual([true, true]);
    await expectOneTree(ensemble, written);

    expect(await exchange(connect(first.quorumPort, HOST), 'ruok')).toBe('');
    await expect.poll(() => first.output(), { timeout: 30_000 }).toContain('plain text on the TLS port');
  },
  300_000,
);
