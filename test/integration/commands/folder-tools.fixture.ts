/** Runs the commands of `zkserver` that work on folders, in this process. */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { vi } from 'vitest';
import { main } from '../../../server/src/node/zkserver/main.ts';
import type { ConfiguredServer } from '../server/configured-servers.fixture.ts';

/** @returns the exit code, and then the output */
export async function zkserver(...words: string[]): Promise<string> {
  const lines: string[] = [];
  const spies = [
    ...(['log', 'error'] as const).map((name) =>
      vi.spyOn(console, name).mockImplementation((line) => void lines.push(line)),
    ),
    ...[process.stdout, process.stderr].map((stream) => vi.spyOn(stream, 'on').mockReturnThis()),
  ];
  const code = await main(words);
  for (const spy of spies) spy.mockRestore();
  return `${code} ${lines.join('\n')}`;
}

export function loseData({ dataDir, dataLogDir }: ConfiguredServer): void {
  for (const path of [join(dataDir, 'version-2'), join(dataDir, 'txnlog-location'), dataLogDir])
    rmSync(path, { recursive: true, force: true });
}
