/** The session secret through an ensemble's life. */
import { describe, expect, it } from 'vitest';
import { SessionExpiredError, ZooKeeper } from 'zookeeper-client-ts';
import type { SessionId } from 'zookeeper-protocol-ts';
import { constantPasswordOf } from '../../../server/src/session/session-password.ts';
import { SECRET_FILE_NAME } from '../../../server/src/storage/secret-file.ts';
import { DATA_FOLDER } from '../../support/simulator/ensemble.ts';
import { World } from '../../support/simulator/world.ts';
import { likeApacheInAllRoles, type MemberOptions, MixedEnsemble } from './versions.fixture.ts';

const APACHE = { program: likeApacheInAllRoles };
const ALL = ['s1', 's2', 's3'];
const SESSION_MS = 600_000;

interface Session {
  readonly id: SessionId;
  readonly password: Uint8Array;
}

class Stage {
  readonly log: string[] = [];
  readonly world = new World({ seed: 1, observe: (seen) => seen.kind === 'log' && this.log.push(seen.line) });
  readonly ensemble = new MixedEnsemble(this.world);

  /** Starts or restarts these members together. */
  async start(names: readonly string[], options: MemberOptions = {}): Promise<this> {
    const zooCfg = [`maxSessionTimeout=${SESSION_MS}`, ...(options.zooCfg ?? [])];
    for (const name of names) this.ensemble.start(name, { ...options, zooCfg });
    await this.ensemble.settle();
    return this;
  }

  /** Opens a session, or continues one. Its client then dies, and leaves it open. */
  async connect(server: string, session?: Session): Promise<Session> {
    const process = this.world.spawn('client', { usesPromises: true });
    const options = { connectString: `${server}:2181`, sessionTimeoutMs: SESSION_MS, ports: process.clientPorts };
    try {
      return await this.world.perform(process, async () => {
        const client = new ZooKeeper({ ...options, ...(session && { session }) });
        await client.exists('/');
        return { id: client.sessionId, password: client.sessionPassword };
      });
    } finally {
      this.world.kill(process);
    }
  }

  async removeSecret(name: string): Promise<void> {
    this.ensemble.kill(name);
    const process = this.world.spawn(name, { usesPromises: true });
    const remove = () => new Promise((resolve) => process.disk(DATA_FOLDER).remove(SECRET_FILE_NAME, resolve));
    expect(await this.world.perform(process, remove)).toBeNull();
    this.world.kill(process);
  }

  /** Each server accepts the session's own password, and rejects the constant. */
  async expectProtected(session: Session, servers = ALL): Promise<void> {
    for (const server of servers) {
      await expect(this.connect(server, guessed(session))).rejects.toThrow(SessionExpiredError);
      expect((await this.connect(server, session)).id).toBe(session.id);
    }
  }

  async expectConstant(session: Session, servers = ALL): Promise<void> {
    expect([...session.password]).toEqual([...guessed(session).password]);
    for (const server of servers) expect((await this.connect(server, session)).id).toBe(session.id);
  }
}

const guessed = ({ id }: Session): Session => ({ id, password: constantPasswordOf(id) });

describe('the session secret', () => {
  it('protects the first session of a new ensemble, and stays in use through a restart with a member down', async () => {
    const stage = await new Stage().start(ALL);
    const first = await stage.connect('s1');
    await stage.expectProtected(first);
    stage.ensemble.kill('s3');
    await stage.start(['s1', 's2']);
    for (const session of [first, await stage.connect('s1')]) await stage.expectProtected(session, ['s1', 's2']);
    expect(stage.log.join('\n')).not.toMatch(/[0-9a-f]{64}/);
  });

  it('waits in a migration from Apache for the member that is down; older sessions keep the constant', async () => {
    const stage = await new Stage().start(ALL, APACHE);
    const before = await stage.connect('s1');
    stage.ensemble.kill('s3');
    for (const name of ['s1', 's2']) await stage.start([name]);
    const during = await stage.connect('s1');
    expect(stage.log.join('\n')).toContain('server 3 has not confirmed the secret');
    await stage.start(['s3'], APACHE);
    await stage.expectConstant(during);
    await stage.start(['s3']);
    await stage.expectProtected(await stage.connect('s3'));
    for (const session of [before, during]) await stage.expectConstant(session);
  });

  it('reaches a new member before it serves', async () => {
    const stage = await new Stage().start(ALL);
    const session = await stage.connect('s1');
    stage.ensemble.voters = 4;
    for (const name of ['s4', ...ALL]) {
      await stage.start([name]);
      for (const each of [session, await stage.connect(name)]) await stage.expectProtected(each, [name, 's4']);
    }
  });

  it.each(['s1', 's3'])('returns to %s, restored from a backup without it, while s3 leads', async (restored) => {
    const stage = await new Stage().start(ALL);
    const session = await stage.connect('s1');
    await stage.world.runFor(100);
    for (const name of ALL) stage.ensemble.kill(name);
    await stage.removeSecret(restored);
    await stage.start(['s1', 's3']);
    expect(stage.ensemble.leader).toBe('s3');
    await stage.expectProtected(session, ['s3', 's1']);
  });

  it('is replaced if all members lose it: its sessions accept no password', async () => {
    const stage = await new Stage().start(ALL);
    const session = await stage.connect('s1');
    for (const name of ALL) await stage.removeSecret(name);
    await stage.start(ALL);
    for (const each of [session, guessed(session)])
      await expect(stage.connect('s1', each)).rejects.toThrow(SessionExpiredError);
    await stage.expectProtected(await stage.connect('s1'));
  });

  it.each(['s1', 's3'])('is suspended, with a warning, while %s runs another program and s3 leads', async (other) => {
    const stage = await new Stage().start(ALL);
    const before = await stage.connect('s2');
    await stage.world.runFor(100);
    stage.ensemble.kill('s2');
    stage.ensemble.start(other, { ...APACHE, zooCfg: [`maxSessionTimeout=${SESSION_MS}`] });
    await stage.ensemble.settle();
    await stage.start(['s2']);
    expect(stage.ensemble.leader).toBe('s3');
    const during = await stage.connect('s2');
    await stage.expectConstant(during);
    await stage.expectProtected(before, ['s2']);
    expect(stage.log.join('\n')).toMatch(/any client can compute: server \d.* runs Apache ZooKeeper/);
    stage.ensemble.kill(other);
    await stage.ensemble.settle();
    await stage.expectConstant(await stage.connect('s2'), ['s2']);
    await stage.start([other]);
    await stage.expectConstant(during);
    for (const session of [before, await stage.connect(other)]) await stage.expectProtected(session);
  });

  it('is suspended by sessionSecretEnabled=false, for new sessions only', async () => {
    const stage = await new Stage().start(ALL);
    const before = await stage.connect('s1');
    for (const name of ALL) await stage.start([name], { zooCfg: ['sessionSecretEnabled=false'] });
    for (const name of ALL) await stage.expectConstant(await stage.connect(name));
    await stage.expectProtected(before);
    expect(stage.log.join('\n')).toContain('any client can compute: sessionSecretEnabled is false');
  });

  it('does not block new sessions while a member fails to store it', async () => {
    const stage = await new Stage().start(['s2', 's3']);
    await stage.start(['s1']);
    stage.world.disk('s1', DATA_FOLDER).shape({ syncMs: [60_000, 60_000] });
    await stage.world.runFor(100);
    await stage.expectConstant(await stage.connect('s2'), ['s2']);
  });

  it('of a standalone server survives another program on its folder, and the growth to an ensemble', async () => {
    const stage = new Stage();
    stage.ensemble.voters = 1;
    const ours = await (await stage.start(['s1'])).connect('s1');
    const theirs = await (await stage.start(['s1'], APACHE)).connect('s1');
    await stage.start(['s1']);
    await stage.expectProtected(ours, ['s1']);
    await stage.expectConstant(theirs, ['s1']);
    stage.ensemble.voters = 3;
    await stage.start(['s1', 's2']);
    await stage.expectProtected(ours, ['s1', 's2']);
  });
});
