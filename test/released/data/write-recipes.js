/**
 * `node write-recipes.js FOLDER FORMAT`: writes a server's data folder `server/` with the rows of `recipes/table.js`, and
 * `contents.json` with what each row has returned. It runs beside the package whose data is to be kept.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as version from 'curator-ts';
import { ZooKeeperServer } from 'curator-ts/server';
import { rowsOf, runRow, serverOptionsOf } from './recipes/table.js';
import { DATES, setDate } from './recipes/tools.js';

const [target, format] = process.argv.slice(2);
// A stored error would name the folders of this machine.
Error.stackTraceLimit = 0;
setDate(DATES.write);

const options = { ...serverOptionsOf(join(target, 'server')), containerCheckIntervalMs: 3_600_000 };
const server = await ZooKeeperServer.start(options);
async function write({ name, write }) {
  const { result } = await runRow(version, server.connectString, name, write).catch((cause) => {
    throw new Error(`"${name}" could not be written`, { cause });
  });
  return [name, result ?? null];
}
const contents = Object.fromEntries(await Promise.all(rowsOf(Number(format)).map(write)));
await server.close();
writeFileSync(join(target, 'contents.json'), `${JSON.stringify(contents, null, 2)}\n`);
