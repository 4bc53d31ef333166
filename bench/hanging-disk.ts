/** Loaded before one of our servers. From one SIGUSR2 to the next, its syncs don't return, as on a detached volume. */
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';

/** Undefined while the disk works. */
let held: (() => void)[] | undefined;

process.on('SIGUSR2', () => {
  for (const sync of held ?? []) sync();
  held = held === undefined ? [] : undefined;
});

for (const name of ['fsync', 'fdatasync'] as const) {
  const sync = fs[name];
  Reflect.set(fs, name, (descriptor: number, done: fs.NoParamCallback): void => {
    if (held === undefined) sync(descriptor, done);
    else held.push(() => sync(descriptor, done));
  });
}
syncBuiltinESMExports();
