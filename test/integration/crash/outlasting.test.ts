/** Rule 6: a session whose work may go on without its process has no sign. */
import { describe, expect, it } from 'vitest';
import { lacksLinux, lacksRoot } from '../../support/crash/needs.fixture.ts';
import { AS_NOBODY, REGISTERS, startMachine } from './machine.fixture.ts';

const NO_CLOSE_AT_EXIT = 'curator.closeOnSignals(client, { timeoutMs: 8_000, closeAtExit: false });';
const READS_PASSWORD = 'client.zookeeper.sessionPassword;';
const STARTS = 'const client = curator.CuratorFramework.builder(options).connectString(hosts).build().start();';
const NEXT_SESSION = "client.zookeeper.abandon(); await client.waitForState('RECONNECTED');";

describe.skipIf(lacksLinux())('a session outlasts kill -9', () => {
  const WHILE_IT_LISTENS = `const { lstatSync } = fs;
    fs.lstatSync = (path, options) => {
      if (String(path).endsWith('.new')) ${NO_CLOSE_AT_EXIT}
      return lstatSync(path, options);
    };`;

  it.each([
    ['with closeAtExit: false', { after: NO_CLOSE_AT_EXIT }],
    ['if that comes before the connection', { program: STARTS + NO_CLOSE_AT_EXIT + REGISTERS }],
    ['if that comes while its sign is being made', { program: STARTS + WHILE_IT_LISTENS + REGISTERS }],
    ['if that came in an earlier session', { after: NO_CLOSE_AT_EXIT + NEXT_SESSION }],
    ['if its password was read', { after: READS_PASSWORD }],
  ])('%s', async (_, holder) => {
    const { hold, visit, signs } = await startMachine();
    const { warnings } = await visit();
    const killed = await hold('a', holder);
    expect(signs()).toHaveLength(1);
    await killed.kill();
    expect([(await visit()).holders, warnings]).toEqual([['a'], []]);
  });

  it('and still closes the session of its predecessor', async () => {
    const { hold, holders } = await startMachine();
    await (await hold('a')).kill();
    await hold('b', { program: STARTS + NO_CLOSE_AT_EXIT + REGISTERS });
    expect(await holders()).toEqual(['b']);
  });
});

describe.skipIf(lacksRoot())('after process.setuid', { tags: ['long'] }, () => {
  it.each([
    ['closeAtExit: false', NO_CLOSE_AT_EXIT],
    ['a read of the password', READS_PASSWORD],
  ])('%s throws, without the name of the sign, and the session lives on', async (_, code) => {
    const { hold, visit, folder } = await startMachine();
    const after = `${AS_NOBODY} try { ${code} } catch (error) { console.log(error.name + ': ' + error.message); }`;
    expect((await hold('a', { after })).stdout).toBe(
      "FolderError: the session can't outlast its process, which can no longer write to the crashFolder " +
        `${folder} (EACCES): change the user before you connect, or leave that option out\nready\n`,
    );
    expect((await visit()).holders).toEqual(['a']);
  });
});
