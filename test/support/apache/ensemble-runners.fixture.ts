/** How an Apache ZooKeeper is run as a member of an ensemble of processes: by `zk-server.sh`. */
import { join } from 'node:path';
import type { Runner } from '../ensemble/ensemble-processes.fixture.ts';
import { interopDir } from './scripts.ts';

export const java: Runner = (zooCfg) => [join(interopDir, 'zk-server.sh'), 'run', zooCfg];
