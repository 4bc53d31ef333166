/** During a deployment, the processes of two versions share a folder, and each of them becomes its host. */
import { mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { startProgram } from '../../support/process/program.fixture.ts';
import { current, released } from '../installed.ts';

/** Its session outlasts the test. So a successor leads only if it can prove that the former leader is dead. */
const CANDIDATE = `
  import { closeOnSignals, connect, lead } from 'curator-ts';
  import { embedded } from 'curator-ts/embedded';
  const client = await connect(embedded(process.argv[1]), { sessionTimeoutMs: 600_000 });
  closeOnSignals(client);
  lead(client, '/master', ({ token }) => console.log('leads with', String(token)));
  console.log('connected');`;

/** The working directory decides which packages the program imports. */
const HOMES = { released, current };

describe('a shared folder', () => {
  it.each([
    ['released', 'current'],
    ['current', 'released'],
  ])('passes from a killed %s host to a %s one, and back at SIGTERM', async (one, other) => {
    const folder = mkdtempSync(join(current, 'shared-'));
    const start = async (version) => {
      const words = ['--input-type=module', '--eval', CANDIDATE, folder];
      const program = startProgram(process.execPath, words, { cwd: HOMES[version] });
      await program.prints('connected');
      return program;
    };
    const tokenOf = async (program) => {
      await program.prints(/leads with \d+\n/);
      return BigInt(/leads with (\d+)/.exec(program.stdout)[1]);
    };
    let leader = await start(one);
    for (const [version, signal] of [
      [other, 'SIGKILL'],
      [one, 'SIGTERM'],
    ]) {
      const token = await tokenOf(leader);
      const successor = await start(version);
      expect(successor.stdout).toBe('connected\n');
      await leader.stop(signal);
      expect(await tokenOf(successor)).toBeGreaterThan(token);
      leader = successor;
    }
    expect([await leader.stop(), leader.stderr]).toEqual(['SIGTERM', '']);
  });
});
