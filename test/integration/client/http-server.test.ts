/** How `closeOnSignals` closes an HTTP server. `close-on-signals.test.ts` does it in a process. */
import { once } from 'node:events';
import { Agent, createServer, get } from 'node:http';
import { connect as connect2, createServer as createServer2 } from 'node:http2';
import { connect, createServer as createTcpServer } from 'node:net';
import { text } from 'node:stream/consumers';
import { describe, expect, it, onTestFinished } from 'vitest';
import { followRequests, isHttpServer } from '../../../client/src/shutdown/http-server.ts';

async function start(server) {
  expect(isHttpServer(server)).toBe(true);
  const followed = followRequests(server);
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const agent = new Agent({ keepAlive: true });
  onTestFinished(() => agent.destroy());
  const { port } = server.address();
  const ask = async () => {
    const request = get({ host: '127.0.0.1', port, agent });
    const answer = once(request, 'response');
    const [, response] = await once(server, 'request');
    return { request, answer, response };
  };
  const close = () => {
    const closing = { isDone: false, done: followed.close().then(() => (closing.isDone = true)) };
    return closing;
  };
  return { port, ask, close };
}

const turn = () => new Promise(setImmediate);

describe('the close of an HTTP server', () => {
  it('waits for each request, and tells its client to send no more', async () => {
    const { ask, close } = await start(createServer());
    const [first, second] = [await ask(), await ask()];
    second.response.write('a stream ');
    const closing = close();
    first.response.end('one');
    const [answer] = await first.answer;
    expect([answer.headers.connection, await text(answer), closing.isDone]).toEqual(['close', 'one', false]);
    second.response.end('ends');
    await closing.done;
    expect(await text((await second.answer)[0])).toBe('a stream ends');
  });

  it('waits for a request that began before the server was followed', async () => {
    const server = createServer();
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const answer = once(get({ host: '127.0.0.1', port: server.address().port }), 'response');
    const [, response] = await once(server, 'request');
    const closed = followRequests(server).close();
    expect(await Promise.race([closed, turn().then(() => 'waits')])).toBe('waits');
    response.end('early');
    await closed;
    expect(await text((await answer)[0])).toBe('early');
  });

  it('lets a slow reader get all of a response that has ended', async () => {
    const { ask, close } = await start(createServer());
    const { response, answer } = await ask();
    response.end('x'.repeat(30_000_000));
    const [body] = await answer;
    const closing = close();
    expect((await text(body)).length).toBe(30_000_000);
    await closing.done;
  });

  it('waits for no idle, unused or upgraded connection, and refuses new ones', async () => {
    const server = createServer((_, response) => response.end());
    const { port, ask, close } = await start(server);
    await text((await (await ask()).answer)[0]);
    const [unused, upgraded] = [connect(port, '127.0.0.1'), connect(port, '127.0.0.1')];
    upgraded.write('GET / HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n');
    const [, accepted] = await once(server, 'upgrade');
    await close().done;
    for (const socket of [unused, upgraded, accepted]) socket.destroy();
    await expect(once(connect(port, '127.0.0.1'), 'connect')).rejects.toMatchObject({ code: 'ECONNREFUSED' });
  });

  it('waits for no event stream', async () => {
    const { ask, close } = await start(createServer());
    const { response, answer } = await ask();
    response.writeHead(200, { 'content-type': 'text/event-stream' }).write(':\n\n');
    await close().done;
    response.end();
    expect(await text((await answer)[0])).toBe(':\n\n');
  });

  it('waits no longer for a request whose client has left', async () => {
    const { ask, close } = await start(createServer());
    const { request, answer } = await ask();
    const closing = close();
    await turn();
    expect(closing.isDone).toBe(false);
    request.destroy();
    await Promise.all([closing.done, expect(answer).rejects.toThrow('hang up')]);
  });

  it('waits for a request of HTTP/2', async () => {
    const server = createServer2(() => undefined);
    const { port, close } = await start(server);
    const session = connect2(`http://127.0.0.1:${port}`);
    const answer = text(session.request());
    const [, response] = await once(server, 'request');
    const closing = close();
    await turn();
    expect(closing.isDone).toBe(false);
    response.end('two');
    await closing.done;
    expect(await answer).toBe('two');
    session.close();
  });

  it('ends at once if the server never listened', () => followRequests(createServer()).close());

  it('leaves other servers to their own close', () => {
    expect([createTcpServer(), createServer2(), { close() {} }].filter(isHttpServer)).toEqual([]);
  });
});
