/** Runs the shipped server in a simulated process. */
import { basename } from 'node:path';
import { type Disk, parseZooCfg, Server, type ServerOptions } from 'zookeeper-server-ts';
import { systemHash } from 'zookeeper-server-ts/internal';
import type { Process } from './process.ts';

export const CONFIG_FOLDER = 'conf';

/** A version of the server. */
export interface ServerProgram {
  readonly Server: typeof Server;
  readonly parseZooCfg: typeof parseZooCfg;
}

export interface StartServerOptions {
  /** Default: today's. */
  readonly program?: ServerProgram | undefined;
  /** Its number in an ensemble. */
  readonly myid?: number;
  /** Lines of zoo.cfg; `dataDir` and `clientPort=2181` are there already. */
  readonly zooCfg?: readonly string[];
  /** Starts from the zoo.cfg in {@link CONFIG_FOLDER} instead, which a reconfiguration rewrites. */
  readonly hasConfigFolder?: boolean;
  /** Default 0: a log without pre-allocation exposes more kinds of disk faults. */
  readonly preAllocSizeKiB?: number;
  /** Called once when the server can't start, or can't go on. Default: the world stops with that error. */
  readonly onFailure?: (error: Error) => void;
}

/**
 * Starts a server, which listens once the world has run for a while. By default its failure ends the simulation.
 * @param options `create` builds a subclass instead of the plain `Server`
 */
export function startServer(process: Process, options?: StartServerOptions): Server;
export function startServer<S extends Server>(
  process: Process,
  options: StartServerOptions & { readonly create: (options: ServerOptions) => S },
): S;
export function startServer(
  process: Process,
  options: StartServerOptions & { readonly create?: (options: ServerOptions) => Server } = {},
): Server {
  const fail = (error: Error): never => {
    throw new Error(`${process.name} failed`, { cause: error });
  };
  const { zooCfg = [], preAllocSizeKiB = 0, myid = 0, onFailure = fail } = options;
  const configDisk = options.hasConfigFolder ? process.disk(CONFIG_FOLDER) : undefined;
  const text =
    configDisk === undefined
      ? ['dataDir=/data', 'clientPort=2181', ...zooCfg].join('\n')
      : readText(configDisk, 'zoo.cfg');
  const dynamic = configDisk && { readDynamicConfig: (path: string) => readText(configDisk, basename(path)) };
  const properties = new Map([['zookeeper.preAllocSize', String(preAllocSizeKiB)]]);
  const { program = { Server, parseZooCfg }, create = (ports: ServerOptions) => new program.Server(ports) } = options;
  const { config } = program.parseZooCfg(text, {
    file: 'zoo.cfg',
    properties,
    readMyid: () => String(myid),
    ...dynamic,
  });
  const server = create({
    ...(configDisk === undefined ? { config } : { config: { ...config, configFile: 'zoo.cfg' }, configDisk }),
    clock: process.clock,
    network: process.network,
    logDisk: process.disk('version-2'),
    random: process.random,
    hash: systemHash,
    runLog: process.runLog,
    onFailure,
  });
  void process.act(() => {
    server.start((outcome) => {
      if ('error' in outcome) onFailure(outcome.error);
    });
  });
  return server;
}

function readText(disk: Disk, name: string): string {
  const file = disk.open(name);
  const text = Buffer.from(file.readAt(0, file.size)).toString();
  file.close();
  return text;
}
