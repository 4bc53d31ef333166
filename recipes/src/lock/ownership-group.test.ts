import { afterEach, describe, expect, it, vi } from 'vitest';
import { OwnershipLostError } from '../ownership/ownership.ts';
import { OwnershipGroup } from './ownership-group.ts';

function makePart() {
  const controller = new AbortController();
  const release = vi.fn(async () => controller.abort(new OwnershipLostError('/part', 'RELEASED')));
  const isHeld = () => !controller.signal.aborted;
  return { controller, signal: controller.signal, isHeld, release, [Symbol.asyncDispose]: release };
}

describe('things held together', () => {
  const abort = AbortController.prototype.abort;
  afterEach(() => {
    AbortController.prototype.abort = abort;
  });

  it.each([
    ['Node', abort],
    [
      'Deno, whose abort reads the public property first',
      function (this: AbortController, reason?: unknown) {
        if (!this.signal.aborted) abort.call(this, reason);
      },
    ],
  ])('end once, with the first part that does, under %s', async (_, abortOfRuntime) => {
    AbortController.prototype.abort = abortOfRuntime;
    const parts = [makePart(), makePart()] as const;
    const held = new OwnershipGroup('/both', parts);
    expect(held.isHeld()).toBe(true);
    parts[1].controller.abort(new OwnershipLostError('/second', 'LOST'));
    expect(held.isHeld()).toBe(false);
    expect(held.signal.reason).toMatchObject({ path: '/second', reason: 'LOST' });
    await held.release();
    expect(parts[0].release).toHaveBeenCalledOnce();
    expect(held.signal.reason).toMatchObject({ path: '/second', reason: 'LOST' });
  });

  it('are released under a runtime whose abort reads the public property first', async () => {
    AbortController.prototype.abort = function (reason) {
      if (!this.signal.aborted) abort.call(this, reason);
    };
    const held = new OwnershipGroup('/both', [makePart(), makePart()]);
    await held.release();
    expect(held.signal.reason).toMatchObject({ path: '/both', reason: 'RELEASED' });
  });
});
