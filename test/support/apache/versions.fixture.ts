/** Apache ZooKeeper in a chosen version. The README says where each comes from. */
import type { Runner } from '../ensemble/ensemble-processes.fixture.ts';
import { refuseWhereRequired, whyNoApacheZooKeeper } from './apache-zookeeper.ts';
import { java } from './ensemble-runners.fixture.ts';

export type ApacheVersion = '3.4' | '3.6' | '3.8' | '3.9' | '3.9.3';

/** It needs no variable, because `zk-server.sh` runs it by default. */
const OF_DEBIAN: ApacheVersion = '3.8';

const variableOf = (version: ApacheVersion): string => `ZOOKEEPER_${version.replaceAll('.', '_')}_CLASSPATH`;

/**
 * Why that version can't run on this machine, or undefined if it can.
 * @throws Error with that reason where INTEROP_REQUIRED says that it must
 */
export function whyNoVersion(version: ApacheVersion): string | undefined {
  const variable = variableOf(version);
  const reason = version === OF_DEBIAN || process.env[variable] ? whyNoApacheZooKeeper() : `${variable} is not set`;
  refuseWhereRequired(reason);
  return reason;
}

export const javaOf = (version: ApacheVersion): Runner =>
  version === OF_DEBIAN
    ? java
    : (zooCfg) => ['env', `ZK_CLASSPATH=${process.env[variableOf(version)]}`, ...java(zooCfg)];
