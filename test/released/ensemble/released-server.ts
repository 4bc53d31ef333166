import type { Runner } from '../../support/ensemble/ensemble-processes.fixture.ts';
import { released as installed, programOf } from '../installed.ts';

/** Runs the server of the latest release. */
export const released: Runner = (zooCfg) => [
  process.execPath,
  programOf(installed, 'zkserver'),
  'start-foreground',
  zooCfg,
];
