/** Real I/O is refused by name, before anything leaves the process. Each call aims at this test's own server or folder. */
import childProcess from 'node:child_process';
import dgram from 'node:dgram';
import dns from 'node:dns';
import { once } from 'node:events';
import fs from 'node:fs';
import http from 'node:http';
import http2 from 'node:http2';
import https from 'node:https';
import net from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import tls from 'node:tls';
import { promisify } from 'node:util';
import workerThreads from 'node:worker_threads';
import zlib from 'node:zlib';
import { afterAll, expect, it, vi } from 'vitest';

const early = { setTimeout, readFile: fs.readFile, connect: net.connect, spawn: childProcess.spawn, get: http.get };
const { failureOf, outputOf } = await import('./one-process.fixture.ts');

const folder = fs.mkdtempSync(join(tmpdir(), 'simulate-'));
const file = join(folder, 'file');
const arrived = [];
const server = net.createServer((socket) => {
  arrived.push('a connection');
  socket.on('data', (bytes) => arrived.push(String(bytes)));
});
await once(server.listen(0, '127.0.0.1'), 'listening');
const { port } = server.address();
const url = `http://127.0.0.1:${port}`;
const pooled = net.connect(port, '127.0.0.1');
await once(server, 'connection');
arrived.length = 0;
const datagrams = dgram.createSocket('udp4');
const touch = ['-e', `require('fs').writeFileSync(${JSON.stringify(file)}, '')`];

afterAll(() => {
  pooled.destroy();
  datagrams.close();
  server.close();
  fs.rmSync(folder, { recursive: true });
});

it.each([
  ['fetch', () => fetch(url)],
  ['http.request', () => http.request(url).end()],
  ['http.Agent.addRequest', () => early.get(url)],
  ['https.get', () => https.get(`https://127.0.0.1:${port}`)],
  ['http2.connect', () => http2.connect(url)],
  ['net.connect', () => net.connect(port, '127.0.0.1')],
  ['net.Socket.connect', () => early.connect(port, '127.0.0.1')],
  ['net.Socket.write', () => pooled.write('through a pool')],
  ['net.Socket.end', () => pooled.end('through a pool')],
  ['net.Server.listen', () => http.createServer().listen(0, '127.0.0.1')],
  ['tls.connect', () => tls.connect(port, '127.0.0.1')],
  ['dgram.Socket.send', () => datagrams.send('text', port, '127.0.0.1')],
  ['dns.lookup', () => dns.lookup('127.0.0.1', () => undefined)],
  ['dns.promises.lookup', () => dns.promises.lookup('127.0.0.1')],
  ['child_process.execFileSync', () => childProcess.execFileSync(process.execPath, touch)],
  ['child_process.spawn', () => early.spawn(process.execPath, touch)],
  ['child_process.spawn', () => promisify(childProcess.execFile)(process.execPath, touch)],
  ['worker_threads.Worker', () => new workerThreads.Worker(touch[1], { eval: true })],
  ['fs.writeFileSync', () => fs.writeFileSync(file, '')],
  ['fs.openSync', () => fs.openSync(file, 'w')],
  ['fs.mkdirSync', () => fs.mkdirSync(file)],
  ['fs.appendFile', () => fs.appendFile(file, '', () => undefined)],
  ['fs.createWriteStream', () => fs.createWriteStream(file)],
  ['fs.promises.writeFile', () => fs.promises.writeFile(file, '')],
  ['fs.promises.readdir', () => fs.promises.readdir(folder)],
  ['zlib.createGzip', () => zlib.createGzip()],
])('%s is refused, also if the program catches the error', async (name, call) => {
  const { code, message } = await failureOf(outputOf(() => (async () => call())().catch(() => undefined)));
  expect(code).toBe('REFUSED');
  expect(message).toMatch(
    new RegExp(`^seed 1 fails: a calls ${name}, at \\S+real-io\\.test\\.ts:\\d+.*world\\.service`),
  );
  await sleep(5);
  expect([arrived, fs.readdirSync(folder)]).toEqual([[], []]);
});

it.each([
  ['timer', () => early.setTimeout(() => undefined, 1)],
  ['file operation', () => early.readFile(file, () => undefined)],
])('a real %s from a copy that was made before the import fails the run', async (what, call) => {
  expect((await failureOf(outputOf(call))).message).toMatch(`a starts a real ${what}, at `);
});

it('synchronous reads and lazy imports work', async () => {
  const output = await outputOf(async () => {
    const { z } = await import('zod');
    console.log(z.string().parse(fs.readFileSync(new URL(import.meta.url), 'utf8').slice(0, 12)), performance.now());
  });
  expect(output).toEqual(['/** Real I/O 0']);
});

it("a test's own mock of fetch stays", async () => {
  vi.stubGlobal('fetch', async () => 'mocked');
  try {
    expect(await outputOf(async () => console.log(await fetch(url)))).toEqual(['mocked']);
  } finally {
    vi.unstubAllGlobals();
  }
});

it('with mayListen, a server seems to listen on a port that is really taken', async () => {
  const main = async () => {
    const service = http.createServer();
    await once(service.listen(port, '127.0.0.1'), 'listening');
    console.log(service.listening, service.address().port);
    await promisify(service.close).call(service);
    console.log(service.listening);
  };
  expect(await outputOf(main, { mayListen: true })).toEqual([`true ${port}`, 'false']);
});

it('with mayListen, a process finds its own machine and no other, and each server gets a port', async () => {
  const main = async () => {
    console.log(await promisify(dns.lookup)('localhost'), await dns.promises.lookup('a', { all: true, family: 6 }));
    for (const host of ['localhost', '::']) console.log(net.createServer().listen(0, host).address());
  };
  expect(await outputOf(main, { mayListen: true })).toEqual([
    "{ address: '127.0.0.1', family: 4 } [ { address: '::1', family: 6 } ]",
    "{ address: '127.0.0.1', family: 'IPv4', port: 49152 }",
    "{ address: '::', family: 'IPv6', port: 49153 }",
  ]);
  const other = outputOf(() => dns.promises.lookup('127.0.0.1'), { mayListen: true });
  expect((await failureOf(other)).code).toBe('REFUSED');
});

it('an HTTP response without a socket has the simulated date, unless it has its own', async () => {
  const main = async () => {
    for (const headers of [{}, {}, { date: 'mine' }]) {
      const response = new http.ServerResponse(new http.IncomingMessage(null)).writeHead(200, headers);
      console.log(response._header.match(/date: .*/gi).join());
      await sleep(2000);
    }
  };
  expect(await outputOf(main)).toEqual([
    'Date: Thu, 01 Jan 2026 00:00:00 GMT',
    'Date: Thu, 01 Jan 2026 00:00:02 GMT',
    'date: mine',
  ]);
});

it('the same calls work outside a simulation', async () => {
  pooled.write('real');
  fs.writeFileSync(file, '');
  await expect.poll(() => [arrived, fs.readdirSync(folder)]).toEqual([['real'], ['file']]);
});
