import { expect, it } from 'vitest';
import { MemoryMachine } from '../../support/server/memory-machine.ts';

it.each([
  ['is closed', (server) => server.close(() => undefined)],
  ['fails', (server) => server.onFailure(new Error('the disk is broken'))],
])('a server that %s leaves no timer', (_, stop) => {
  const machine = new MemoryMachine();
  machine.join();
  expect(machine.hasAlarm).toBe(true);
  stop(machine.server);
  machine.run();
  expect(machine.hasAlarm).toBe(false);
});
