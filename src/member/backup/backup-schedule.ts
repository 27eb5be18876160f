import { readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { Logger } from 'pino';
import { makeDirectory } from '../../consensus/storage/make-directory.ts';
import type { Clock } from '../../shared/base/clock.ts';
import { RegistryError } from '../../shared/replicated/errors.ts';
import { saveBackup } from './backup-files.ts';
import { BackupRoom, type DataDisk, NoRoomError, withoutLastGood } from './backup-room.ts';
import { loadOnTrial } from './trial-load.ts';

/** How often the schedule checks whether a backup is due, and so how soon it retries a failed backup. */
const checkEveryMs = 10_000;

/** How often the schedule looks for removals. This needs no disk. */
const lookEveryMs = 1_000;

/** After each extra backup, the schedule owes this multiple of its duration as rest, which bounds the load. */
const restFactor = 10;
const maxRestMs = 300_000;

/** Earlier quiet time pays for this much rest, so that a few removals in a row are all saved at once. */
const restCreditMs = 60_000;

/** A backup takes this long only if its disk hangs, such as a network disk without its server. */
const hangsAfterMs = 60_000;

/** A file that cannot be deleted is tried at every check, but reported only this often. */
const warnEveryMs = 3_600_000;

export interface BackupSettings {
  readonly nodeId: string;
  readonly backupDir: string;
  readonly backupEverySeconds: number;
  readonly backupKeep: number;
}

export interface BackupSource {
  /** `null` while the member belongs to no cluster. */
  readonly clusterIdentity: string | null;
  /** Grows whenever the state may have lost a token, a right, an invitation or a drain. */
  readonly removals: number;
  backUp(): Promise<AsyncIterable<Uint8Array>>;
}

/**
 * Saves backups at an interval, and deletes the oldest ones. The names of the files are its only state, so a restart does
 * not postpone a backup. It deletes only those of its own member and cluster: a cluster that began empty by mistake must
 * not replace the backups that can undo this.
 *
 * Soon after a removal, it saves an extra backup, so that a restore does not revive what was removed. That file does not
 * count among the regular backups, and the next backup of either kind replaces it.
 */
export class BackupSchedule {
  readonly #source: BackupSource;
  readonly #settings: BackupSettings;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #disk: DataDisk | undefined;
  readonly #stopping = new AbortController();
  #cancel = () => {};
  #checking: Promise<void> = Promise.resolve();
  #newestMs = Number.NEGATIVE_INFINITY;
  #savedRemovals = 0;
  #checkedAtMs = Number.NEGATIVE_INFINITY;
  #restsUntilMs = Number.NEGATIVE_INFINITY;
  #isFailing = false;
  #cannotSave = false;
  #keepsFewer = false;
  #warnsAgainAtMs = Number.NEGATIVE_INFINITY;
  /** What is known about the size of a backup that did not fit. It spares the retries from writing that much again. */
  #skipped = { minBytes: 0, untilMs: Number.NEGATIVE_INFINITY };

  /** @param disk is absent if the member keeps its data in memory */
  constructor(source: BackupSource, settings: BackupSettings, clock: Clock, logger: Logger, disk?: DataDisk) {
    this.#disk = disk;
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

  /** Whether old backups were deleted for lack of space, during or after the latest backup. */
  get keepsFewer(): boolean {
    return this.#keepsFewer;
  }

  start(): void {
    const everyMs = Math.min(checkEveryMs, this.#settings.backupEverySeconds * 1_000);
    const isTime = this.#clock.monotonicMs() - this.#checkedAtMs >= everyMs || (this.#isExtraDue && !this.#isFailing);
    this.#checking = (isTime ? this.check() : Promise.resolve()).then(() => {
      if (this.#stopping.signal.aborted) return;
      this.#cancel = this.#clock.after(Math.min(lookEveryMs, everyMs), () => this.start());
    });
  }

  get #isExtraDue(): boolean {
    return this.#source.removals !== this.#savedRemovals && this.#clock.monotonicMs() >= this.#restsUntilMs;
  }

  /** Abandons a backup that is being saved. */
  stop(): Promise<void> {
    this.#stopping.abort();
    this.#cancel();
    return this.#checking;
  }

  /** Saves a backup if one is due. Never rejects: the member serves without backups, too. */
  async check(): Promise<void> {
    this.#checkedAtMs = this.#clock.monotonicMs();
    const identity = this.#source.clusterIdentity;
    if (identity === null) return;
    // A hanging disk is reported, but not tried again: each attempt would occupy one of the threads that the log needs.
    const hanging = new Error(`${this.#settings.backupDir} does not respond`);
    const cancel = this.#clock.after(hangsAfterMs, () => this.#report(hanging));
    try {
      await this.#saveIfDue(`_${this.#settings.nodeId}_${identity.slice(0, 8)}`);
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

  async #saveIfDue(owner: string): Promise<void> {
    const [ending, extraEnding] = [`${owner}.snapshot`, `${owner}_extra.snapshot`];
    const { backupDir, backupEverySeconds, backupKeep } = this.#settings;
    await makeDirectory(backupDir);
    const files = await readdir(backupDir);
    const nowMs = this.#clock.wallMs();
    const isOwn = (name: string) => name.includes(ending) || name.includes(extraEnding);
    const own = files.filter((name) => isOwn(name) && !Number.isNaN(timeIn(name))).sort();
    const complete = own.filter((name) => name.endsWith(ending));
    // Backups dated in the future count as the oldest. After a wrong clock, they would postpone all further backups.
    const past = complete.filter((name) => timeIn(name) <= nowMs);
    const pathOf = (name: string) => join(backupDir, name);
    const saved = new Set([...complete.slice(past.length), ...past].map(pathOf));
    this.#newestMs = Math.max(...past.slice(-1).map(timeIn));
    const isDue = this.ageSeconds >= backupEverySeconds;
    // A process that was killed can have left incomplete files.
    for (const name of own) if (/\.snapshot\.[0-9a-f]{12}$/.test(name)) await this.#remove(pathOf(name));
    const room = await this.#roomAmong(saved);
    // The data also grows between two backups.
    await room?.make(0);
    const time = new Date(nowMs).toISOString().replace(/[-:]|\.\d+/g, '');
    const name = `${time}${isDue ? ending : extraEnding}`;
    const save = async () => {
      await this.#save(pathOf(name), room);
      for (const other of own) if (other.endsWith(extraEnding) && other !== name) await this.#remove(pathOf(other));
    };
    if (!isDue) {
      if (!this.#isExtraDue) return;
      const startMs = this.#clock.monotonicMs();
      await save();
      const restMs = Math.min(restFactor * (this.#clock.monotonicMs() - startMs), maxRestMs);
      this.#restsUntilMs = Math.max(this.#restsUntilMs, startMs - restCreditMs) + restMs;
      return;
    }

    // An earlier attempt can have failed after it named its file. Such files must not pile up, or take the room of this one.
    const surplus =
      saved.size > backupKeep ? (await withoutLastGood([...saved])).slice(0, saved.size - backupKeep) : [];
    for (const file of surplus) if (await this.#remove(file)) saved.delete(file);
    await save();
    this.#newestMs = timeIn(name);
    this.#keepsFewer = saved.size < Math.min(complete.length, backupKeep - 1);
    for (const file of [...saved, pathOf(name)].slice(0, -backupKeep)) await this.#remove(file);
  }

  /**
   * Returns whether the file is gone. A file that cannot be deleted must stop neither backups nor other deletions. Callers
   * delete one file at a time, so that a hanging disk occupies only one thread.
   */
  async #remove(file: string): Promise<boolean> {
    try {
      await rm(file, { force: true });
      return true;
    } catch (error) {
      const nowMs = this.#clock.monotonicMs();
      if (nowMs < this.#warnsAgainAtMs) return false;
      this.#warnsAgainAtMs = nowMs + warnEveryMs;
      const facts = { file, reason: (error as Error).message };
      this.#logger.warn(facts, 'cannot delete an old backup; delete it yourself, or allow this member to delete it');
      return false;
    }
  }

  /** Returns `null` if the backups are not on the data disk. Backups that the room deletes leave `saved`. */
  async #roomAmong(saved: Set<string>): Promise<BackupRoom | null> {
    if (!this.#disk || !(await this.#disk.holds(this.#settings.backupDir))) return null;
    return new BackupRoom(this.#disk, [...saved], async (file) => {
      if (!(await this.#remove(file))) return;
      saved.delete(file);
      this.#keepsFewer = true;
      this.#logger.warn({ file }, 'deleted an old backup: the disk of the data directory has too little free space');
    });
  }

  async #save(file: string, room: BackupRoom | null): Promise<void> {
    const nowMs = this.#clock.monotonicMs();
    await room?.demand(nowMs < this.#skipped.untilMs ? this.#skipped.minBytes : 0);
    const { removals } = this.#source;
    const parts = await this.#source.backUp();
    try {
      const { signal } = this.#stopping;
      const load = (draft: string) => loadOnTrial(draft, signal);
      const { sizeBytes } = await saveBackup(file, room?.fitting(parts) ?? parts, signal, { load });
      this.#savedRemovals = removals;
      this.#logger.info({ file, sizeBytes }, 'saved a backup');
    } catch (error) {
      // The size is forgotten after one interval, because the state can shrink.
      const untilMs = nowMs + this.#settings.backupEverySeconds * 1_000;
      if (error instanceof NoRoomError) this.#skipped = { minBytes: error.minBytes, untilMs };
      throw error;
    }
  }
}

/** `NaN` unless the name begins like `20270131T030000Z_`. */
function timeIn(name: string): number {
  const [, year, month, day, hour, minute, second] = /^(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)Z_/.exec(name) ?? [];
  return Date.parse(`${year}-${month}-${day}T${hour}:${minute}:${second}Z`);
}
