/** The installed package has the manual, and its tutorial does what it says. */

import { mkdtemp, readdir, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, inject, it } from 'vitest';
import { card, hasNoBrowser, openPage, shows } from '../support/console/browser.fixture.ts';
import { blocksOf, programsOf } from '../support/manual/blocks.fixture.ts';
import { expectAtOnce, hostIn } from '../support/manual/first-program.fixture.ts';
import { brokenLinks } from '../support/manual/links.fixture.ts';
import { startProgram } from '../support/process/program.fixture.ts';
import { run, write } from '../support/process/user.fixture.ts';

const installed = join(inject('folder'), 'node_modules/curator-ts');

it('every link of the installed manual works', async () => {
  const pages = (await readdir(installed, { recursive: true })).filter((file) => file.endsWith('.md'));
  expect(pages).toEqual(expect.arrayContaining(['README.md', 'docs/README.md', 'docs/reference/api.md']));
  expect(brokenLinks(installed, pages)).toEqual([]);
});

/** The steps stand as they are, but for the tarball in place of the git URL, and a console that takes a free port and opens no browser. */
it.skipIf(hasNoBrowser)('the tutorial ends with a killed leader, and its successor in the console', async (context) => {
  const tutorial = await readFile(join(installed, 'docs/start/tutorial.md'), 'utf8');
  const [install, startWorker, startConsole, kill, ...untried] = blocksOf('sh', tutorial);
  expect(untried).toEqual([]);
  const [leads, takesOver] = blocksOf('text', tutorial).map((text) => new RegExp(text.replace(/\d+/g, '\\d+')));

  const cwd = await mkdtemp(join(tmpdir(), 'tutorial-'));
  context.onTestFinished(() => rm(cwd, { recursive: true }));
  const env = {
    CONNECT: undefined,
    npm_config_prefer_offline: 'true',
    npm_config_audit: 'false',
    npm_config_yes: 'false',
  };
  const type = (commands: string) => run('sh', ['-ec', commands], { cwd, env });
  const inTerminal = (command: string) => startProgram('sh', ['-c', `exec ${command}`], { cwd, env });

  await type(install.replace('git+CLONE_URL', inject('tarball')));
  await write(cwd, { ...programsOf(tutorial), 'tsconfig.json': blocksOf('json', tutorial).join('') });
  const first = inTerminal(startWorker);
  await first.prints(leads);
  const second = inTerminal(startWorker);
  await second.prints('takes part');
  const [leader, successor] = [first, second].map(({ stdout }) => /worker (\d+)/.exec(stdout)?.[1] ?? '');
  await second.prints(new RegExp(`waiting at .*worker ${leader}`));

  const web = inTerminal(`${startConsole.trim()} --no-open --port 0`);
  const address = /(?<=The console is at )\S+(?=\s)/;
  await web.prints(address);
  const election = card(await openPage(String(address.exec(web.stdout + web.stderr))), '/tutorial/leader');
  await shows(election, new RegExp(`Leader worker ${leader}.*worker ${successor}`));
  expect(second.stdout).not.toContain('sending');

  expect(hostIn(cwd)).toBe(Number(leader));
  await expectAtOnce(async () => {
    await type(kill.replace('PID', leader));
    await second.prints(takesOver);
  });
  await shows(election, `Leader worker ${successor}`);
  expect(await election.textContent()).not.toContain(`worker ${leader}`);
  await second.stop('SIGINT');
  await web.stop('SIGINT');

  await run(process.execPath, [join(inject('folder'), 'node_modules/typescript7/bin/tsc'), '--noEmit'], { cwd });
});
