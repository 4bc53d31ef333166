import type { IncomingHttpHeaders, ServerResponse } from 'node:http';
import { type CuratorFramework, InvalidArgumentError } from 'zookeeper-client-ts';
import { checkOptions, internalsOf, isClient, nameOfKind, optionNames } from 'zookeeper-client-ts/internal';
import { problemOfPath } from './fields.ts';
import { Exchange } from './http/exchange.ts';
import { MountedConsole, type Right } from './http/mounted-console.ts';
import { Refusal } from './refusal.ts';

/**
 * What the requests of Node, Express and Fastify have in common.
 * @inline
 */
interface AnyRequest {
  readonly method?: string | undefined;
  readonly url?: string | undefined;
  readonly headers: IncomingHttpHeaders;
}

/**
 * Node's response, as Express also passes it, or Fastify's reply.
 * @inline
 */
type AnyResponse = ServerResponse | { readonly raw: ServerResponse; hijack(): unknown };

/** @typeParam Request the request of your framework. Name it as the type of `authorize`'s parameter to read its other fields */
export interface ConsoleHandlerOptions<Request = AnyRequest> {
  /**
   * Says what the sender of a request may do. It is asked for every request, also for the page's files, so an open page
   * calls it at least once a second. `'read'` shows all data in the client's namespace, and `'write'` may change and
   * delete it. `false` gets status 403. If it throws, the visitor gets status 500, and the client's `error` event gets
   * the error.
   */
  authorize(request: Request): 'read' | 'write' | false | Promise<'read' | 'write' | false>;
  /** In a tree of over 2,000 znodes: the folders that hold your recipes. */
  readonly roots?: readonly string[] | undefined;
}

const OPTIONS = optionNames<keyof ConsoleHandlerOptions>({ authorize: true, roots: true });

/**
 * Serves the console in your application, below any prefix. It shows the client's namespace, with the client's
 * credentials. While a page is open it has a session of its own, which ends with the client at the latest.
 *
 * ```ts
 * app.use('/admin/jobs', consoleHandler(client, { authorize: (request) => (isAdmin(request) ? 'write' : false) }));
 * ```
 * @returns a request handler for Node, Express, Fastify and Nest. Its promise never rejects
 * @throws InvalidArgumentError
 */
export function consoleHandler<Request extends AnyRequest = AnyRequest>(
  client: CuratorFramework,
  options: ConsoleHandlerOptions<Request>,
): (request: Request, response: AnyResponse) => Promise<void> {
  checkArguments(client, options);
  const mounted = new MountedConsole(client, [...(options.roots ?? [])]);
  return (request, response) => {
    // Fastify wraps both objects, and would answer by itself unless it is told not to.
    const isFastify = 'hijack' in response;
    if (isFastify) response.hijack();
    const { raw, body } = Object(request);
    const exchange = new Exchange(isFastify ? raw : request, isFastify ? response.raw : response, body);
    return exchange.answer(async () => mounted.handle(exchange, await ask(client, () => options.authorize(request))));
  };
}

/** @throws Refusal */
async function ask(client: CuratorFramework, authorize: () => unknown): Promise<Right> {
  try {
    const right = await authorize();
    if (right === 'read' || right === 'write') return right;
    if (right)
      throw new InvalidArgumentError('authorize', `it returned ${nameOfKind(right)}: return 'read', 'write' or false`);
  } catch (error) {
    // The message may tell a stranger about the application.
    internalsOf(client).reportError(error, { line: 'the function authorize of consoleHandler failed' });
    throw new Refusal(500, "The application's check of the visitor has failed. Its log has the error.");
  }
  throw new Refusal(403, 'The application does not admit you. Sign in there first.');
}

function checkArguments(client: unknown, options: ConsoleHandlerOptions<never> | undefined): void {
  if (!isClient(client))
    throw new InvalidArgumentError('client', `${nameOfKind(client)} is no client: pass the result of await connect()`);
  if (options !== undefined) checkOptions('consoleHandler(client, options)', options, OPTIONS);
  if (typeof options?.authorize !== 'function')
    throw new InvalidArgumentError(
      'authorize',
      "it is required: a function of the request that returns 'read', 'write' or false",
    );
  const { roots = [] } = options;
  const problem = Array.isArray(roots) ? roots.map(problemOfPath).find(Boolean) : 'not a list of paths';
  if (problem !== undefined) throw new InvalidArgumentError('roots', problem);
}
