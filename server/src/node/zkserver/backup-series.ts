/**
 * The backups of one data folder, among all files in `--to`. An empty file `.backup-TIME.MARK` says whose `backup-TIME`
 * is. The backup's own name has no mark, because scripts find the newest one by sorting the names.
 *
 * Invariant: only backups with the mark of the present data are ever removed.
 */
import { existsSync, mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { hideFromGit } from 'zookeeper-protocol-ts/folder/internal';

const BACKUP_NAME = /^backup-\d{8}T\d{6}\.\d{3}Z$/;

export class BackupSeries {
  readonly to: string;
  /** Undefined if the data has no id. */
  readonly #mark: string | undefined;

  /** Makes the folder of the backups, and removes what a killed run has left there. */
  constructor({ to, mark }: { readonly to: string; readonly mark: string | undefined }) {
    this.to = to;
    this.#mark = mark;
    mkdirSync(to, { recursive: true, mode: 0o700 });
    hideFromGit(to, ['/backup-*T*Z', '/.backup-*T*Z.*']);
    for (const name of this.#namesWith(`${this.#suffix}.unchecked`))
      rmSync(this.uncheckedPathOf(name), { force: true });
  }

  /** Where a backup lies until it is checked. Another folder's backup may be running at the same time. */
  uncheckedPathOf(name: string): string {
    return `${this.#markPathOf(name)}.unchecked`;
  }

  /** Marks a new backup, and removes the oldest ones of the same data. The new one stays, even if the clock has gone back. */
  rotate(fresh: string, keep: number): void {
    if (this.#mark !== undefined) writeFileSync(this.#markPathOf(fresh), '');
    const own = this.#namesWith(this.#suffix);
    const older = own.filter((name) => name !== fresh && existsSync(join(this.to, name))).reverse();
    for (const name of older.slice(keep - 1)) {
      rmSync(join(this.to, name), { force: true });
      console.log(`removed ${join(this.to, name)}`);
    }
    for (const name of own) if (!existsSync(join(this.to, name))) rmSync(this.#markPathOf(name), { force: true });
    const others = readdirSync(this.to).filter(
      (name) => BACKUP_NAME.test(name) && name !== fresh && !own.includes(name),
    );
    if (others.length === 0) return;
    if (this.#mark !== undefined)
      return console.log(`kept ${others.length} in ${this.to} that may be of other data: delete those yourself`);
    const remedy = 'Our server writes that file at its next start';
    console.error(`warning: no backup is removed, because the data has no version-2/data-id. ${remedy}`);
  }

  get #suffix(): string {
    return this.#mark ?? 'unknown';
  }

  #markPathOf(name: string): string {
    return join(this.to, `.${name}.${this.#suffix}`);
  }

  /** The backups that have a file `.NAME.SUFFIX`, oldest first. */
  #namesWith(suffix: string): string[] {
    const files = readdirSync(this.to).filter((file) => file.startsWith('.') && file.endsWith(`.${suffix}`));
    const names = files.map((file) => file.slice(1, -suffix.length - 1));
    return names.filter((name) => BACKUP_NAME.test(name)).sort();
  }
}
