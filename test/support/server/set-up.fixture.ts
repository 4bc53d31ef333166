import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { freePorts } from '../process/free-ports.fixture.ts';

const PORTS = ['2281', '2888', '3888', '8080', '7000'];

/** Edits the folders of `zkserver setup`, so that its servers can run beside others. @returns the same edit for any text */
export async function useFreePorts(out: string): Promise<(text: string) => string> {
  const free = await freePorts(PORTS.length);
  const edit = (text: string) => text.replace(/(?<=[:=])\d{4}\b/g, (port) => String(free[PORTS.indexOf(port)] ?? port));
  for (const name of readdirSync(out, { recursive: true, encoding: 'utf8' })) {
    const file = join(out, name);
    if (/(zoo\.cfg|connect-string)$/.test(name)) writeFileSync(file, edit(readFileSync(file, 'utf8')));
  }
  return edit;
}
