import { mkdtempSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { ZooKeeperServer } from 'curator-ts/server';
import { beforeAll, describe, expect, inject, it } from 'vitest';
import { unpack } from '../../project.js';
import { rowsOf, runRow, serverOptionsOf } from './table.js';
import { DATES, setDate } from './tools.js';

/** Today's server opens the recipes' data of a format, and `version` runs the checks of these rows on it. */
export function checkRows(version: object, format: number, rows = rowsOf(format)): void {
  describe.each(['soon', 'later'])('%s', (when) => {
    let server: ZooKeeperServer;
    let contents: Record<string, unknown>;

    beforeAll(async () => {
      const folder = mkdtempSync(join(inject('project'), 'recipes-'));
      unpack(join(inject('formats')[format - 1].folder, 'recipes.tgz'), folder);
      contents = JSON.parse(readFileSync(join(folder, 'contents.json'), 'utf8'));
      const names = rowsOf(format).map(({ name }) => name);
      expect(Object.keys(contents).sort(), 'the stored rows').toEqual(names.sort());

      const resetDate = setDate(DATES[when]);
      // Only later has the server deleted empty containers, and the znodes whose time is over.
      const containerCheckIntervalMs = when === 'soon' ? 3_600_000 : 100;
      server = await ZooKeeperServer.start({ ...serverOptionsOf(join(folder, 'server')), containerCheckIntervalMs });
      return () => server.close().finally(resetDate);
    });

    for (const { name, [when]: check } of rows.filter((row) => when in row)) {
      it.concurrent(name, async ({ expect }) => {
        const { errors } = await runRow(version, server.connectString, name, check, { expect, seen: contents[name] });
        expect(errors).toEqual([]);
      });
    }
  });
}
