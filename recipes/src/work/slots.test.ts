import { expect, it } from 'vitest';
import { ENDED, type Slot, type SlotLimits, Slots, TAKING, UNWANTED } from './slots.ts';

/** A table that has begun as many takes as it had room for. */
function filled(limits: SlotLimits, callers = 0) {
  const slots = new Slots<string>(limits);
  const fill = () => {
    const { size } = slots;
    while (slots.hasRoom(callers)) slots.set({ state: ENDED }, TAKING);
    return slots.size - size;
  };
  fill();
  const all = slots.all();
  const at = (index: number) => all[index] as Slot<string>;
  const move = (index: number, kind: 'delivered' | 'settling' | 'returning') =>
    slots.set(at(index), { kind, item: '' });
  return { slots, fill, at, move };
}

it('items are handed out in the order of their takes, not of their replies', () => {
  const { slots, at, move } = filled({ prefetch: 3 });
  slots.set(at(1), { kind: 'ready', item: '', handedOut: 0 });
  expect(slots.next).toBe(at(0));
  slots.set(at(0), UNWANTED);
  expect(slots.next).toBe(at(1));
  move(1, 'delivered');
  expect([slots.bufferedFrom(at(1)).length, slots.bufferedFrom(at(2)).length]).toEqual([0, 1]);
});

it('an acknowledgement makes room as soon as it is sent, and gives it up if it fails', () => {
  const { slots, move } = filled({ prefetch: 1 });
  const rooms = (['delivered', 'settling', 'delivered'] as const).map((kind) => {
    move(0, kind);
    return slots.hasRoom(1);
  });
  expect(rooms).toEqual([false, true, false]);
});

it('a full table takes more only when half of its items are handed out', () => {
  const { fill, move } = filled({ prefetch: 4 });
  move(0, 'settling');
  expect(fill()).toBe(0);
  move(1, 'settling');
  expect(fill()).toBe(2);
});

it('there is no room while an item returns to the queue', () => {
  const { slots, fill, at, move } = filled({ prefetch: 2 });
  move(0, 'settling');
  move(1, 'returning');
  expect(fill()).toBe(0);
  slots.set(at(1), ENDED);
  expect(fill()).toBe(2);
});

it('there is no room while an item that is no longer wanted is being taken', () => {
  const { slots, fill, at, move } = filled({ prefetch: 2 });
  move(0, 'settling');
  slots.set(at(1), UNWANTED);
  expect(fill()).toBe(0);
  slots.set(at(1), ENDED);
  expect(fill()).toBe(2);
});

it.each([
  [0, 0],
  [2, 2],
  [9, 4],
])('on demand, %d callers get %d of four slots', (callers, size) => {
  expect(filled({ prefetch: 4, takesOnDemand: true }, callers).slots.size).toBe(size);
});
