/** The calls that a stream makes on its socket. `tcp.test.ts` runs it on real sockets. */
import { EventEmitter } from 'node:events';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { setHoldsProcess } from 'zookeeper-protocol-ts/internal';
import { TcpStream } from '../../../server/src/node/tcp-stream.ts';

vi.mock('../../../server/src/node/time/real-timers.ts', () => ({
  setTimeout: (run, ms) => setTimeout(run, ms),
  clearTimeout: (timer) => clearTimeout(timer),
  nextTick: (run) => setTimeout(run, 0),
}));
beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.runAllTimers().useRealTimers());

const tick = () => vi.advanceTimersByTime(0);
const [A, B] = [Buffer.from('a'), Buffer.from('bc')];

function open({ attaches = true } = {}) {
  const calls = [];
  const socket = Object.assign(new EventEmitter(), { writableLength: 0, destroyed: false });
  for (const name of ['write', 'cork', 'uncork', 'pause', 'resume', 'end', 'setTimeout', 'ref'])
    socket[name] = vi.fn(() => calls.push(name));
  socket.destroy = () => {
    socket.destroyed = true;
  };
  const handler = { onBytes: vi.fn(), onDrain: vi.fn(), onClose: vi.fn() };
  const stream = new TcpStream(socket, { host: 'client', port: 1 }, { protocol: 'TLSv1.3' });
  if (attaches) stream.attach(handler);
  return {
    stream,
    socket,
    handler,
    calls,
    onWritten: () => socket.write.mock.lastCall[1](),
    onEnded: () => socket.end.mock.lastCall[0](),
  };
}

it('passes on bytes, pauses and the error, and holds the process until the socket closes', () => {
  const { stream, socket, handler, calls } = open();
  const error = new Error('reset');
  socket.emit('data', A);
  stream.pause();
  stream.resume();
  setHoldsProcess(true);
  socket.emit('error', error);
  socket.emit('close');
  setHoldsProcess(true);
  expect(stream).toMatchObject({ remote: { host: 'client' }, tls: { protocol: 'TLSv1.3' } });
  expect([handler.onBytes.mock.calls, handler.onClose.mock.calls]).toEqual([[[A]], [[error]]]);
  expect(calls).toEqual(['pause', 'resume', 'ref']);
});

it("sends a turn's writes together, and drains only when nothing waits", () => {
  const { stream, socket, handler, calls, onWritten } = open();
  stream.write(A);
  stream.write(B);
  socket.writableLength = 10;
  expect([stream.queuedBytes, calls]).toEqual([13, []]);
  tick();
  expect(calls.splice(0)).toEqual(['cork', 'write', 'write', 'uncork']);
  onWritten();
  socket.writableLength = 0;
  stream.write(A);
  onWritten();
  expect(handler.onDrain).not.toHaveBeenCalled();
  tick();
  onWritten();
  expect(handler.onDrain).toHaveBeenCalledOnce();
  expect(calls).not.toContain('cork');
  expect(socket.write.mock.calls.map(([bytes]) => bytes)).toEqual([A, B, A]);
});

it.each([
  ['close', ['resume', 'setTimeout', 'write', 'uncork', 'end']],
  ['destroy', []],
])('ignores writes, input and a further close after %s', (end, expected) => {
  const { stream, socket, handler, calls, onWritten } = open();
  stream.write(A);
  stream[end]();
  stream.write(B);
  stream.close();
  socket.emit('data', A);
  tick();
  if (end === 'close') onWritten();
  expect(calls).toEqual(expected);
  expect([handler.onBytes.mock.calls, handler.onDrain.mock.calls]).toEqual([[], []]);
});

it.each([false, true])('destroys a refused socket unless it sends its last bytes: %s', (isClosing) => {
  const { stream, socket } = open({ attaches: false });
  if (isClosing) stream.close();
  stream.attach(undefined);
  expect(socket.destroyed).toBe(!isClosing);
});

it.each([
  ['sends for 10 s', false, 1000],
  ['has waited for its peer for 2 s', true, 2000],
])('destroys a closed socket that %s', (_, isSent, ms) => {
  const { stream, socket, onEnded } = open();
  stream.close();
  vi.advanceTimersByTime(9000);
  if (isSent) onEnded();
  vi.advanceTimersByTime(ms - 1);
  expect(socket.destroyed).toBe(false);
  vi.advanceTimersByTime(1);
  expect(socket.destroyed).toBe(true);
});

it('destroys a closed socket that stalls for 2 s, and leaves no timer', () => {
  const { stream, socket, onEnded } = open();
  stream.close();
  tick();
  const [ms, onStalled] = socket.setTimeout.mock.lastCall;
  onStalled();
  socket.emit('close');
  expect([ms, socket.destroyed, vi.getTimerCount()]).toEqual([2000, true, 0]);
  onEnded();
  expect(vi.getTimerCount()).toBe(0);
});
