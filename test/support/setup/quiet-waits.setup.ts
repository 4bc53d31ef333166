/** Simulated programs wait for seconds all the time. Their notices of whom they wait for would bury a failure. */
import { afterAll } from 'vitest';

const { write } = process.stderr;
process.stderr.write = (...args: unknown[]) =>
  String(args[0]).startsWith('zookeeper:recipe waiting at ') || Reflect.apply(write, process.stderr, args);
afterAll(() => {
  process.stderr.write = write;
});
