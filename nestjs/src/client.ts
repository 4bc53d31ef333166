/** Connects the application's client. */
import { Logger as NestLogger } from '@nestjs/common';
import { type CuratorFramework, connect, InvalidArgumentError, type Logger } from 'zookeeper-client-ts';
import { checkFlag, checkMs, debugLogger, isLogging, nameOfKind } from 'zookeeper-client-ts/internal';
import type { CuratorModuleOptions } from './options.ts';

const CALL = 'CuratorModule.forRoot(options)';

export function connectClient(options: CuratorModuleOptions): Promise<CuratorFramework> {
  const { connectString, workers, shutdownTimeoutMs, closeAtExit, ...ofClient } = options ?? {};
  if (typeof connectString !== 'string') {
    const needed = "the ZooKeeper servers, as in { connectString: 'zk1:2181,zk2:2181' }";
    throw new InvalidArgumentError('connectString', `${CALL} needs ${needed}, not ${nameOfKind(connectString)}`);
  }
  checkFlag(CALL, 'workers', workers);
  checkFlag(CALL, 'closeAtExit', closeAtExit);
  if (shutdownTimeoutMs !== undefined) checkMs(shutdownTimeoutMs, 'shutdownTimeoutMs', { min: 0 });
  // A setting that is missing in the environment arrives as undefined, and must not undo a default.
  const given = Object.fromEntries(Object.entries(ofClient).filter(([, value]) => value !== undefined));
  // A session that outlasts its process must not get the hour of a folder.
  const sessionTimeoutMs = closeAtExit === false ? 40_000 : undefined;
  return connect(connectString, { sessionTimeoutMs, logger: nestLogger(), ...given });
}

/** Nest prints the level `debug` by default, where we have a line for each lock and retry. So those stay with `DEBUG`. */
function nestLogger(): Logger {
  const nest = new NestLogger('Curator');
  const details = debugLogger('zookeeper:framework');
  return {
    debug: (line) => details.debug(line),
    info: (line) => nest.log(line),
    warn: (line) => nest.warn(line),
    error: (line) => nest.error(line),
    isLevelEnabled: (level) => level !== 'debug' || isLogging(details, level),
  };
}
