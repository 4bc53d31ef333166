// @module-tag long
/** Rules 7 and 8: which folder a session uses, and what happens without one. `installation/` has Deno's permissions. */
import fs from 'node:fs';
import { dirname, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { describe, expect, it } from 'vitest';
import { systemPorts } from 'zookeeper-client-ts/internal';
import { lacksLinux, lacksRoot } from '../../support/crash/needs.fixture.ts';
import { root } from '../../support/process/user.fixture.ts';
import { AS_NOBODY, CONNECTS, REGISTERS, startMachine } from './machine.fixture.ts';

const entryPoint = (name: string): string => JSON.stringify(pathToFileURL(join(root, `dist/${name}.js`)).href);

/** The holder works, has warned once, and its session outlasts it. */
async function expectWarning({ hold, visit }, holder, reason: RegExp): Promise<void> {
  const program = await hold('a', holder);
  await program.kill();
  const warning = /^.*the crashFolder \S+ can't be used, so after a crash, a successor waits for the session timeout: /;
  expect(program.stderr).toMatch(new RegExp(`${warning.source}${reason.source}.*\\n$`));
  expect((await visit()).holders).toEqual(['a']);
}

describe.skipIf(lacksLinux())('a session', () => {
  it('keeps a relative folder after process.chdir, also in a later session', async () => {
    const { hold, visit, home } = await startMachine();
    const after = `fs.mkdirSync('work');
      process.chdir('work');
      client.zookeeper.abandon();
      await client.waitForState('RECONNECTED');`;
    await (await hold('a', { options: { crashFolder: 'run/shop' }, after })).kill();
    expect([(await visit()).holders, fs.readdirSync(join(home, 'work'))]).toEqual([[], []]);
  });

  it('takes a long path with odd characters, and a link to it', async () => {
    const { hold, visit, home } = await startMachine();
    const crashFolder = join(home, 'ü $x'.repeat(40), 'y'.repeat(200));
    await (await hold('a', { options: { crashFolder } })).kill();
    fs.symlinkSync(crashFolder, join(home, 'link'));
    expect((await visit({ crashFolder: join(home, 'link') })).holders).toEqual([]);
  });

  it('stays in the subfolder that it has checked, whatever takes its place', async () => {
    const { hold, visit, home, signs, holders } = await startMachine();
    await visit();
    const neighbour = await hold('a');
    const subfolder = dirname(signs()[0] ?? '');
    const foreign = join(home, 'foreign', `${'1'.repeat(16)}-${'2'.repeat(16)}-${'3'.repeat(32)}`);
    fs.mkdirSync(dirname(foreign));
    fs.writeFileSync(foreign, '');
    fs.renameSync(subfolder, join(home, 'aside'));
    fs.symlinkSync(dirname(foreign), subfolder);

    await neighbour.kill();
    await expect.poll(holders).toEqual([]);
    expect((await visit()).warnings, 'a newcomer refuses the link').toEqual([expect.stringMatching(/ENOTDIR|ELOOP/)]);
    expect(fs.existsSync(foreign)).toBe(true);
  });

  it.each([
    ['sign', (sign: string) => sign],
    ['folder', (sign: string) => dirname(dirname(sign))],
  ])('is left to its timeout if it dies just after its %s was deleted', async (_, toDeleted) => {
    const { hold, visit, signs } = await startMachine();
    const holder = await hold('a');
    const [sign = ''] = signs();
    const neighbour = await visit();
    fs.rmSync(toDeleted(sign), { recursive: true });
    await holder.kill();
    expect((await visit()).holders).toEqual(['a']);
    await neighbour.client.close();
    expect(neighbour.warnings).toEqual([]);
  });

  it.each([
    ['sign was deleted', (sign: string) => fs.rmSync(sign)],
    ['folder was deleted', (_: string, folder: string) => fs.rmSync(folder, { recursive: true })],
    ['folder was moved', (_: string, folder: string) => fs.renameSync(folder, `${folder}-aside`)],
  ])('shows a new sign if its %s, and its neighbour closes it after a kill', async (_, lose) => {
    const { hold, visit, signs, folder, holders } = await startMachine();
    const holder = await hold('a');
    const [sign = ''] = signs();
    const neighbour = await hold('b');
    lose(sign, folder);
    // A newcomer makes the neighbour look, and so forget a sign that is gone.
    await (await visit()).client.close();
    await expect.poll(() => signs().filter((each) => !each.endsWith('.new')), { timeout: 30_000 }).toHaveLength(2);
    expect(await holders()).toEqual(['a', 'b']);
    await holder.kill();
    await expect.poll(holders).toEqual(['b']);
    expect(holder.stderr + neighbour.stderr).not.toContain("can't be used");
  });

  it('warns if its deleted folder cannot be made again', async () => {
    const { hold, folder } = await startMachine();
    const holder = await hold('a');
    fs.rmSync(folder, { recursive: true });
    fs.writeFileSync(folder, '');
    await expect.poll(() => holder.stderr, { timeout: 30_000 }).toMatch(/the crashFolder \S+ can't be used.*ENOTDIR/);
  });
});

describe.skipIf(lacksLinux())('a client warns, and the timeout decides,', () => {
  const IN_A_THREAD = `import { isMainThread, Worker } from 'node:worker_threads';
    if (isMainThread) new Worker(new URL(import.meta.url));
    else { ${CONNECTS} ${REGISTERS} }`;

  it.each([
    ['on macOS', { before: "Object.defineProperty(process, 'platform', { value: 'darwin' });" }, /it needs Linux/],
    ['in a worker thread', { program: IN_A_THREAD }, /it needs the main thread/],
    ['below a file', { before: "fs.writeFileSync('file', '');", options: { crashFolder: 'file/shop' } }, /ENOTDIR/],
    [
      'in a deleted working directory',
      {
        before: "fs.mkdirSync('gone'); process.chdir('gone'); fs.rmdirSync('../gone');",
        options: { crashFolder: 'run' },
      },
      /ENOENT/,
    ],
    ['below /proc', { options: { crashFolder: '/proc/run/shop' } }, /ENOENT/],
    ['with a null byte', { options: { crashFolder: 'a\0b' } }, /.*null bytes/],
  ])('%s', async (_, holder, reason) => expectWarning(await startMachine(), holder, reason));
});

describe.skipIf(lacksRoot())('a client warns, and the timeout decides,', () => {
  it.each([
    ['on a read-only disk', { mounts: 'mkdir run; mount -t tmpfs -o ro tmpfs run' }, /EROFS/],
    ['without a free inode', { mounts: 'mkdir run; mount -t tmpfs -o nr_inodes=3 tmpfs run' }, /listen ENOSPC/],
    ['on another file system', { mounts: 'mkdir run; mount -t ramfs ramfs run' }, /it needs a local disk/],
    ['in a folder of root', { before: `fs.mkdirSync('run'); ${AS_NOBODY}` }, /EACCES/],
  ])('%s', async (_, holder, reason) => expectWarning(await startMachine(), holder, reason));

  it('if another user owns its subfolder', async () => {
    const machine = await startMachine();
    const { client } = await machine.visit();
    fs.chownSync(dirname(machine.signs()[0] ?? ''), 65534, 65534);
    await client.close();
    await expectWarning(machine, {}, /\S+ belongs to another user/);
  });
});

describe.skipIf(lacksLinux())('the option is ignored', () => {
  it('with a custom transport', async () => {
    const { visit, folder } = await startMachine();
    const ports = systemPorts();
    const transport = { ...ports.transport, connect: (...words) => ports.transport.connect(...words) };
    const { warnings } = await visit({ ports: { ...ports, transport } });
    expect([fs.existsSync(folder), warnings]).toEqual([false, []]);
  });

  it.each([
    [
      'in a shared folder',
      `const { embedded } = await import(${entryPoint('embedded')});
      await (await curator.connect(embedded('./data'), options)).close();
      console.log('connected');`,
    ],
    [
      'in a simulation',
      `const { simulate } = await import(${entryPoint('testing-simulate')});
      let state;
      await simulate({ seeds: 1 }, async (world) => {
        const client = await curator.connect(await world.ensemble(1), options);
        state = client.state;
        await client.close();
      });
      console.log(state.toLowerCase());`,
    ],
  ])('%s', async (_, program) => {
    const { start, folder } = await startMachine();
    const holder = start('a', { program });
    expect([await holder.exited, holder.stdout, holder.stderr]).toEqual([0, 'connected\n', '']);
    expect(fs.existsSync(folder)).toBe(false);
  });
});
