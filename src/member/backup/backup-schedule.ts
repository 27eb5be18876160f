import { readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { Logger } from 'pino';
import type { Clock } from '../../base/clock.ts';
import { RegistryError } from '../../model/errors.ts';
import { makeDirectory } from '../../storage/make-directory.ts';
import { saveBackup } from './backup-files.ts';

/** How often the schedule checks whether a backup is due, and so how soon it retries a failed backup. */
const checkEveryMs = 10_000;

/** A backup takes this long only if its disk hangs, such as a network disk without its server. */
const hangsAfterMs = 60_000;

export interface BackupSettings {
  readonly nodeId: string;
  readonly backupDir: string;
  readonly backupEverySeconds: number;
  readonly backupKeep: number;
}

export interface BackupSource {
  /** `null` while the member belongs to no cluster. */
  readonly clusterIdentity: string | null;
  backUp(): Promise<AsyncIterable<Uint8Array>>;
}

/**
 * Saves backups at an interval, and deletes the oldest ones. The names of the files are its only state, so a restart does
 * not postpone a backup. It deletes only those of its own member and cluster: a cluster that began empty by mistake must
 * not replace the backups that can undo this.
 */
export class BackupSchedule {
  readonly #source: BackupSource;
  readonly #settings: BackupSettings;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #stopping = new AbortController();
  #cancel = () => {};
  #checking: Promise<void> = Promise.resolve();
  #newestMs = Number.NEGATIVE_INFINITY;
  #isFailing = false;
  #cannotSave = false;

  constructor(source: BackupSource, settings: BackupSettings, clock: Clock, logger: Logger) {
    this.#source = source;
    this.#settings = settings;
    this.#clock = clock;
    this.#logger = logger;
  }

  /** The age of this member's newest backup; infinite if there is no backup. */
  get ageSeconds(): number {
    return (this.#clock.wallMs() - this.#newestMs) / 1_000;
  }

  /** Whether the backup that is due could not be saved. A missing leader does not count: it has its own advice. */
  get cannotSave(): boolean {
    return this.#cannotSave;
  }

  start(): void {
    this.#checking = this.check().then(() => {
      if (this.#stopping.signal.aborted) return;
      const delayMs = Math.min(checkEveryMs, this.#settings.backupEverySeconds * 1_000);
      this.#cancel = this.#clock.after(delayMs, () => this.start());
    });
  }

  /** Abandons a backup that is being saved. */
  stop(): Promise<void> {
    this.#stopping.abort();
    this.#cancel();
    return this.#checking;
  }

  /** Saves a backup if one is due. Never rejects: the member serves without backups, too. */
  async check(): Promise<void> {
    const identity = this.#source.clusterIdentity;
    if (identity === null) return;
    // A hanging disk is reported, but not tried again: each attempt would occupy one of the threads that the log needs.
    const hanging = new Error(`${this.#settings.backupDir} does not respond`);
    const cancel = this.#clock.after(hangsAfterMs, () => this.#report(hanging));
    try {
      await this.#saveIfDue(`_${this.#settings.nodeId}_${identity.slice(0, 8)}.snapshot`);
      this.#isFailing = false;
      this.#cannotSave = false;
    } catch (error) {
      this.#report(error as Error);
    } finally {
      cancel();
    }
  }

  #report(error: Error): void {
    if (!(error instanceof RegistryError)) this.#cannotSave = true;
    if (this.#isFailing || this.#stopping.signal.aborted) return;
    this.#isFailing = true;
    this.#logger.warn({ reason: error.message }, 'cannot save a backup; retrying until it works');
  }

  async #saveIfDue(ending: string): Promise<void> {
    const { backupDir, backupEverySeconds, backupKeep } = this.#settings;
    await makeDirectory(backupDir);
    const files = await readdir(backupDir);
    const nowMs = this.#clock.wallMs();
    // Backups dated in the future are ignored. After a wrong clock, they would postpone all further backups.
    const own = files.filter((name) => name.includes(ending) && timeIn(name) <= nowMs).sort();
    const saved = own.filter((name) => name.endsWith(ending));
    this.#newestMs = Math.max(...saved.slice(-1).map(timeIn));
    if (this.ageSeconds < backupEverySeconds) return;

    // Files are deleted one at a time, so that a hanging disk occupies only one thread.
    const remove = async (names: readonly string[]) => {
      for (const name of names) await rm(join(backupDir, name));
    };
    // A process that was killed can have left incomplete files.
    await remove(own.filter((name) => /\.snapshot\.[0-9a-f]{12}$/.test(name)));
    const name = `${new Date(nowMs).toISOString().replace(/[-:]|\.\d+/g, '')}${ending}`;
    const file = join(backupDir, name);
    const { sizeBytes } = await saveBackup(file, await this.#source.backUp(), this.#stopping.signal);
    this.#newestMs = timeIn(name);
    this.#logger.info({ file, sizeBytes }, 'saved a backup');
    await remove([...saved, name].slice(0, -backupKeep));
  }
}

/** `NaN` unless the name begins like `20270131T030000Z_`. */
function timeIn(name: string): number {
  const [, year, month, day, hour, minute, second] = /^(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)Z_/.exec(name) ?? [];
  return Date.parse(`${year}-${month}-${day}T${hour}:${minute}:${second}Z`);
}
