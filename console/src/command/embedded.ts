import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Connection, ConnectionHandler, Transport } from 'zookeeper-client-ts';
import { hostName, systemPorts } from 'zookeeper-client-ts/internal';
import { WebConsole } from '../http/web-console.ts';
import { checkRoots, readPassword } from './settings.ts';

/** The server's `HttpVisitor`. The console does not import the server. */
interface Visitor {
  readonly connectString: string;
  connect(handler: ConnectionHandler): Connection;
}

/** The console on a server's AdminServer port. Its settings are environment variables, so zoo.cfg stays Apache's. */
export class EmbeddedConsole {
  readonly #web: WebConsole;

  /** @param token for visitors on this machine, if there is no password. Default: a random one @throws SettingError */
  constructor(basePath: string, env: NodeJS.ProcessEnv, token?: string) {
    this.#web = new WebConsole({
      basePath,
      roots: checkRoots('ZKCONSOLE_ROOTS', env.ZKCONSOLE_ROOTS?.split(/\s*,\s*/).filter(Boolean) ?? []),
      allowsWrites: env.ZKCONSOLE_ALLOW_WRITES === 'true',
      allowsHttp: env.ZKCONSOLE_ALLOW_HTTP === 'true',
      password: readPassword(env),
      saslLogin: 'otherMachines',
      bindsToAddress: true,
      advice:
        'Set admin.forceHttps=true in zoo.cfg, and use a SASL account or set ZKCONSOLE_PASSWORD. On a network that you trust, set ZKCONSOLE_ALLOW_HTTP=true.',
      token,
      tokenAdvice: 'zkserver prints the address when it starts. It is also in the run log, such as zookeeper.out.',
    });
  }

  /** Undefined if the console has a password. */
  get token(): string | undefined {
    return this.#web.token?.value;
  }

  handle(request: IncomingMessage, response: ServerResponse, visitor: Visitor): Promise<void> {
    const { connectString } = visitor;
    // The session stays on this server. Other members get only four-letter words.
    const transport: Transport = {
      connect: (address, handler) =>
        hostName(address) === connectString
          ? visitor.connect(handler)
          : systemPorts().transport.connect(address, handler),
    };
    return this.#web.handle(request, response, [{ name: 'This server', connectString, transport }]);
  }

  close(): Promise<void> {
    return this.#web.close();
  }
}
