/** The services of a page, as processes that a test calls over HTTP. */
import { once } from 'node:events';
import { request } from 'node:http';
import { text } from 'node:stream/consumers';
import { expect } from 'vitest';
import { eventually, type Program, startProgram } from './program.fixture.ts';

interface Place {
  readonly cwd: string;
  readonly connectString: string;
  readonly env?: NodeJS.ProcessEnv;
}

/** Runs Node until the test ends. An HTTP server in it gets a free port of the loopback address. */
export const startNode = (words: readonly string[], { cwd, connectString, env }: Place): Program =>
  startProgram(process.execPath, words, { cwd, env: { CONNECT: connectString, HOST: '127.0.0.1', PORT: '0', ...env } });

/** Starts a program that prints the address of its HTTP server as JSON. */
export async function startService(words: readonly string[], place: Place) {
  const service = startNode(words, place);
  await service.prints(/listening.*\n/);
  const port = Number(/"port":(\d+)/.exec(/.*listening.*/.exec(service.stdout)?.[0] ?? '')?.[1]);
  const call = async (path: string, method = 'GET') => {
    const [response] = await once(request({ host: '127.0.0.1', port, path, method, agent: false }).end(), 'response');
    return { status: response.statusCode, body: await text(response) };
  };
  const answers = (path: string, expected: object) =>
    eventually(async () => expect(await call(path)).toMatchObject(expected));
  return Object.assign(service, { call, answers });
}
