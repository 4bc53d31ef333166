/** Each way to read the time. */
import { performance as nodePerformance } from 'node:perf_hooks';
import type { Guest } from '../guest/guest.ts';
import { wrap, wrapProperty } from './wrap.ts';

/** The part of `Temporal` that we need. Node has it from version 26 on. */
interface TemporalApi {
  readonly Now: { timeZoneId(): string };
  readonly Instant: {
    fromEpochMilliseconds(ms: number): { toZonedDateTimeISO(zone: unknown): Record<string, () => unknown> };
  };
}

export function wrapClocks(): void {
  wrap(Date, 'now', (guest) => guest.wallTime());
  wrap(globalThis, 'Date', (guest, { args, newTarget, real }) => {
    if (newTarget === undefined) return new Date(guest.wallTime()).toString();
    return args.length === 0 ? real([guest.wallTime()]) : real();
  });
  // Libraries recognize a date by `value.constructor === Date`.
  Date.prototype.constructor = Date;
  for (const holder of [performance, nodePerformance]) {
    wrap(holder, 'now', (guest) => guest.uptimeMs());
    wrapProperty(holder, 'timeOrigin', { get: (guest) => Math.round(guest.wallTime() - guest.uptimeMs()) });
  }
  wrap(process, 'uptime', (guest) => guest.uptimeMs() / 1000);
  wrap(process.hrtime, 'bigint', (guest) => BigInt(machineUs(guest)) * 1000n);
  wrap(process, 'hrtime', (guest, { args: [since] }) => {
    const ns = machineUs(guest) * 1000 - (Array.isArray(since) ? since[0] * 1e9 + since[1] : 0);
    return [Math.floor(ns / 1e9), ns % 1e9];
  });
  wrapTemporal(Reflect.get(globalThis, 'Temporal'));
}

const machineUs = (guest: Guest): number => Math.round((guest.startedAtMs + guest.uptimeMs()) * 1000);

function wrapTemporal(temporal: TemporalApi | undefined): void {
  if (temporal === undefined) return;
  const instant = (guest: Guest) => temporal.Instant.fromEpochMilliseconds(guest.wallTime());
  const zoned = (guest: Guest, zone: unknown) => instant(guest).toZonedDateTimeISO(zone ?? temporal.Now.timeZoneId());
  wrap(temporal.Now, 'instant', instant);
  wrap(temporal.Now, 'zonedDateTimeISO', (guest, { args }) => zoned(guest, args[0]));
  for (const part of ['DateTime', 'Date', 'Time']) {
    wrap(temporal.Now, `plain${part}ISO`, (guest, { args }) => zoned(guest, args[0])[`toPlain${part}`]?.());
  }
}
