import { onTestFinished, vi } from 'vitest';

/** The process warnings of the running test, which are not printed. */
export function noteWarnings(): string[] {
  const warnings: string[] = [];
  const note = (warning: string | Error) => void warnings.push(typeof warning === 'string' ? warning : warning.message);
  const spy = vi.spyOn(process, 'emitWarning').mockImplementation(note);
  onTestFinished(() => spy.mockRestore());
  return warnings;
}
