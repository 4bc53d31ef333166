import { join } from 'node:path';
import { inject } from 'vitest';
import type { Runner } from '../../support/ensemble/ensemble-processes.fixture.ts';

const command = join(inject('project'), 'released/node_modules/zookeeper-server-ts/bin/zkserver.js');

/** Runs the server of the release that is being checked. */
export const released: Runner = (zooCfg) => [process.execPath, command, 'start-foreground', zooCfg];
