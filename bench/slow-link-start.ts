/** Starts `slow-link.ts` in front of a server. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';

/** Far longer than a disk sync, so that the time of a call counts its round trips. */
export const ROUND_TRIP_MS = 40;

export async function startSlowLink(port: number): Promise<Disposable & { readonly port: number }> {
  const program = fileURLToPath(new URL('slow-link.js', import.meta.url));
  const link = spawn(process.execPath, [program, `${port}`, `${ROUND_TRIP_MS / 2}`]);
  return { port: Number(`${(await once(link.stdout, 'data'))[0]}`), [Symbol.dispose]: () => void link.kill() };
}
