// @module-tag long
/** The orderly end of a server fails no write of another process. `installation/` has Nest, Bun, Deno and Windows. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { BUSY_WRITER, BusyWriter, hostThat } from '../../support/embedded/busy-writer.fixture.ts';
import { freePort } from '../../support/process/free-ports.fixture.ts';
import { isSkipped } from '../../support/process/needed-programs.fixture.ts';
import { startProgram } from '../../support/process/program.fixture.ts';
import { Terminal, whyNoTerminal } from '../commands/terminal.fixture.ts';
import { connecting, usePlaces } from './folder.fixture.ts';

const ROUNDS = 20;

/** Each with what runs before the end, the end itself, and the exit code or signal. */
const ENDS = {
  'runs out of work': ['', 'await client.close()', 0],
  'calls process.exit': ['', 'process.exit(7)', 7],
  'calls process.exit, with closeOnSignals': ['closeOnSignals(client)', 'process.exit(7)', 7],
  'has an exit listener that throws': ["process.on('exit', () => { throw new Error('late') })", 'process.exit(7)', 7],
  'dies of an uncaught error': ['', "setImmediate(() => { throw new Error('the end') })", 1],
  'dies of an unhandled rejection': ['closeOnSignals(client)', "Promise.reject(new Error('the end'))", 1],
  'is ended by closeOnSignals': ['closeOnSignals(client)', 'process.kill(process.pid)', 'SIGTERM'],
  'exits in its own signal listener': ["process.on('SIGTERM', () => process.exit(7))", 'process.kill(process.pid)', 7],
} as const;

describe.skipIf(isSkipped('folders', ['tar'], process.platform === 'win32' ? 'they need signals' : undefined))(
  'a busy writer gets no false error, and no doubled write,',
  () => {
    const newPlace = usePlaces();

    function startWriter(test, { cwd, write }, connectString = 'file:./data'): BusyWriter {
      const program = startProgram(process.execPath, [write(BUSY_WRITER, ''), connectString], { cwd, test });
      return new BusyWriter(cwd, () => program.stdout + program.stderr);
    }

    it.for(Object.entries(ENDS))('if the host %s', async ([, [before, end, status]], test) => {
      const place = newPlace(test);
      const writer = startWriter(test, place);
      for (let round = 0; round < ROUNDS; round++) {
        const host = await place.startUntil('connected', hostThat(end, before), '');
        await writer.untilBusy();
        writer.askForEnd();
        expect(await host.exited, host.stderr).toBe(status);
      }
      place.start(connecting());
      await writer.expectNoRepeat();
    });

    it('if the window of a hosting zkcli is closed', async (test) => {
      test.skip(whyNoTerminal() !== undefined, whyNoTerminal());
      const place = newPlace(test);
      const writer = startWriter(test, place);
      mkdirSync(place.data);
      const zkcli = [process.execPath, join(place.cwd, '../node_modules/curator-ts/dist/zkcli.js')];
      for (let round = 0; round < ROUNDS; round++) {
        await using terminal = new Terminal([...zkcli, '-server', `file:${place.data}`], { HOME: place.cwd });
        await terminal.sees('(CONNECTED)');
        await writer.untilBusy();
        terminal.close();
        expect(await terminal.ended).toBe(129);
      }
      place.start(connecting());
      await writer.expectNoRepeat();
    });

    it('if zkserver restarts', async (test) => {
      const place = newPlace(test);
      const port = await freePort();
      const settings = [
        'dataDir=data',
        `clientPort=${port}`,
        'clientPortAddress=127.0.0.1',
        'admin.enableServer=false',
      ];
      writeFileSync(join(place.cwd, 'zoo.cfg'), [...settings, 'maxSessionTimeout=600000'].join('\n'));
      const writer = startWriter(test, place, `127.0.0.1:${port}`);
      for (let round = 0; round < ROUNDS; round++) {
        const server = place.command('zkserver', 'start-foreground', 'zoo.cfg');
        await server.prints('serving on');
        await writer.untilBusy();
        expect(await server.stop('SIGTERM')).toBe(0);
      }
      place.command('zkserver', 'start-foreground', 'zoo.cfg');
      await writer.expectNoRepeat();
    });
  },
);
