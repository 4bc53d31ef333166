import { expect, it, vi } from 'vitest';
import type { DialHandler, Stream } from '../ports.ts';
import { dialServer } from './dial-server.ts';

function dial(...hosts: string[]) {
  const dials: DialHandler[] = [];
  const handler = { authentication: undefined, greet: vi.fn(), onOpened: vi.fn(), onFailure: vi.fn() };
  dialServer(
    { listen: vi.fn(), dial: (_, each) => dials.push(each) },
    hosts.map((host) => ({ host, port: 1 })),
    handler,
  );
  return { dials, handler };
}

it('dials each address once, keeps the first connection, and closes a later one without a greeting', () => {
  const { dials, handler } = dial('a', 'b', 'a');
  const [first, later] = [1, 2].map(() => ({ close: vi.fn() }) as unknown as Stream); // nothing else is called
  expect(dials).toHaveLength(2);
  dials[1]?.onOpened(first);
  dials[0]?.onOpened(later);
  expect([handler.greet.mock.calls, handler.onOpened.mock.calls]).toEqual([[[first]], [[first]]]);
  expect(later.close).toHaveBeenCalled();
});

it("fails once all addresses have failed, with the first address's error", () => {
  const { dials, handler } = dial('a', 'b');
  dials[0]?.onFailure(new Error('a'));
  expect(handler.onFailure).not.toHaveBeenCalled();
  dials[1]?.onFailure(new Error('b'));
  expect(handler.onFailure.mock.calls).toEqual([[new Error('a')]]);
});
