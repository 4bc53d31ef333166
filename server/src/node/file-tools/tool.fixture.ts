import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { ToolOutput } from './tool-output.ts';

/** For unit tests: a folder for the files of a tool, and what the tool has printed. */
export class ToolUnderTest implements Disposable {
  readonly folder = mkdtempSync(join(tmpdir(), 'file-tools-'));
  readonly printed: string[] = [];
  readonly complaints: string[] = [];
  /** What somebody answers when asked. */
  readonly answers: string[] = [];
  readonly output: ToolOutput = {
    print: (line) => void this.printed.push(line),
    complain: (line) => void this.complaints.push(line),
    ask: async (question) => {
      this.printed.push(question);
      return this.answers.shift();
    },
  };

  [Symbol.dispose](): void {
    rmSync(this.folder, { recursive: true, force: true });
  }
}
