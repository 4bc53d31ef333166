import { describe, expect, it } from 'vitest';
import { PresentTime } from './present-time.ts';

const TICK_MS = 100;

function readings(alarmAt: number, times: number[]): number[] {
  let now = 0;
  const present = new PresentTime({ now: () => now }, TICK_MS);
  return times.map((time) => {
    now = time;
    return present.now(alarmAt);
  });
}

describe('the present time', () => {
  it('leaves a freeze out from the first reading after it, and only once', () => {
    expect(readings(50, [0, 30_050, 30_051, 30_060])).toEqual([0, 50, 51, 60]);
  });

  it('does not fall when a freeze begins while the alarm is overdue', () => {
    expect(readings(50, [140, 30_000])).toEqual([140, 140]);
  });

  it('counts the time before the alarm, and a delay of up to a tick', () => {
    expect(readings(5000, [0, 5100])).toEqual([0, 5100]);
  });
});
