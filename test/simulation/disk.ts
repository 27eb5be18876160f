import type { DataFile, Files } from '../../src/consensus/storage/files.ts';
import { sectorBytes } from '../../src/consensus/storage/frame.ts';
import { isBlank } from '../../src/consensus/storage/log-recovery.ts';
import { decodeMember, type MemberRecord, memberPath } from '../../src/consensus/storage/member-file.ts';
import { MemoryContent } from '../../src/consensus/storage/memory-files.ts';
import { StorageLockedError } from '../../src/consensus/storage/storage.ts';
import { never, type SimulatedProcess } from './process.ts';
import type { SimulatedRandom } from './random.ts';
import type { SimulatedWorld } from './world.ts';

/** The files of a data directory, by path. */
export type DirectoryCopy = ReadonlyMap<string, Buffer>;

/** A sector that processes read from the page cache. */
interface CachedSector {
  /** What the disk has instead. */
  readonly before: Buffer;
  /** Its write failed. As on Linux, a sync does not write it again. */
  readonly hasFailed: boolean;
}

/** What processes read of a file, and the sectors that are not on the disk yet. */
interface SimulatedFile {
  readonly content: MemoryContent;
  readonly unsynced: Map<number, CachedSector>;
  /** The newest write to a file of the log. If it is damaged, it looks like an interrupted one. */
  newestWrite?: { readonly from: number; readonly to: number } | undefined;
}

/** A change that is in progress. */
interface Change {
  /** All of it happens, and is durable. */
  readonly complete: () => void;
  /** The process dies, or the change fails: some of it may happen, and is in the page cache only. */
  readonly interrupt: (hasFailed: boolean) => void;
}

/** What a disk can suffer from while processes run on it. */
export interface DiskCondition {
  minLatencyMs: number;
  maxLatencyMs: number;
  /** Writes wait until this ends. */
  hangs: boolean;
  /** Writes fail with this. */
  failure: 'EIO' | 'ENOSPC' | null;
}

/**
 * The disk of one machine, with a page cache. A killed process leaves any sectors of an interrupted write in the cache. A
 * power cut keeps any of the sectors, and the earlier of the names, that were in the cache only.
 */
export class SimulatedDisk {
  readonly condition: DiskCondition = { minLatencyMs: 0.1, maxLatencyMs: 2, hangs: false, failure: null };
  readonly #world: Pick<SimulatedWorld, 'after'>;
  readonly #random: SimulatedRandom;
  #files = new Map<string, SimulatedFile>();
  /** Undoes the changes of names that are not on the disk yet, the oldest first. */
  #unsyncedNames: (() => void)[] = [];
  readonly #underWay = new Set<Change>();
  #waiting: (() => void)[] = [];
  #owner: SimulatedProcess | null = null;
  /** Processes that were told of a failed write. */
  readonly #toldOfFailure = new WeakSet<SimulatedProcess>();
  /** What was there before it was damaged or emptied: what an operator can bring back. */
  #original: Map<string, SimulatedFile> | null = null;

  constructor(world: Pick<SimulatedWorld, 'after'>, random: SimulatedRandom) {
    this.#world = world;
    this.#random = random;
  }

  get isTamperedWith(): boolean {
    return this.#original !== null;
  }

  /** Whether a write of this process failed: it is right to give up then. */
  hasFailed(process: SimulatedProcess): boolean {
    return this.#toldOfFailure.has(process);
  }

  /** `null` if there is none, or a damaged one. */
  get member(): MemberRecord | null {
    const file = this.#files.get(memberPath);
    try {
      return file ? decodeMember(file.content.bytes) : null;
    } catch {
      return null;
    }
  }

  get hasFounders(): boolean {
    return (this.member?.founders.length ?? 0) > 0;
  }

  /** The directory as one process sees it. */
  files(process: SimulatedProcess): Files {
    return new SimulatedFiles(this, process);
  }

  // What processes do

  lock(process: SimulatedProcess): Promise<void> {
    if (this.#owner?.isAlive) throw new StorageLockedError('Another process uses the simulated disk.');
    this.#owner = process;
    return this.#change(process, { complete: () => void this.#unsyncedNames.splice(0), interrupt: () => {} });
  }

  unlock(process: SimulatedProcess): void {
    if (this.#owner === process) this.#owner = null;
  }

  list(folder: string): string[] {
    const prefix = folder === '.' ? '' : `${folder}/`;
    const names = [...this.#files.keys()].flatMap((path) =>
      path.startsWith(prefix) ? [path.slice(prefix.length)] : [],
    );
    return names.filter((name) => !name.includes('/')).sort();
  }

  file(path: string): SimulatedFile | undefined {
    return this.#files.get(path);
  }

  async create(process: SimulatedProcess, path: string, sizeBytes: number): Promise<SimulatedFile> {
    const file = { content: new MemoryContent(Buffer.alloc(sizeBytes)), unsynced: new Map() };
    const create = () => this.#setNames([path, file]);
    await this.#change(process, { complete: create, interrupt: create });
    return file;
  }

  async sync(process: SimulatedProcess, path: string): Promise<SimulatedFile> {
    const file = this.#files.get(path);
    if (!file) throw new Error(`ENOENT: there is no simulated file ${path}`);
    const complete = () => {
      for (const [sector, { hasFailed }] of file.unsynced) if (!hasFailed) file.unsynced.delete(sector);
    };
    await this.#change(process, { complete, interrupt: () => {} });
    return file;
  }

  rename(process: SimulatedProcess, from: string, to: string): Promise<void> {
    return this.#changeNames(process, () => this.#setNames([to, this.#files.get(from)], [from, undefined]));
  }

  remove(process: SimulatedProcess, path: string): Promise<void> {
    return this.#changeNames(process, () => this.#setNames([path, undefined]));
  }

  write(
    process: SimulatedProcess,
    path: string,
    file: SimulatedFile,
    bytes: Uint8Array,
    offset: number,
  ): Promise<void> {
    const copy = Buffer.from(bytes);
    return this.#change(process, {
      complete: () => {
        file.content.write(copy, offset);
        for (const sector of sectorsOf(offset, copy.length)) file.unsynced.delete(sector);
        if (path.startsWith('log/') && !isBlank(copy)) {
          file.newestWrite = { from: offset, to: offset + copy.length };
        }
      },
      interrupt: (hasFailed) => {
        const share = this.#random.pick([0, 0.5, 1]);
        for (const sector of sectorsOf(offset, copy.length)) {
          if (!this.#random.chance(share)) continue;
          const from = Math.max(offset, sector * sectorBytes);
          this.#cache(file, copy.subarray(from - offset, (sector + 1) * sectorBytes - offset), from, hasFailed);
        }
      },
    });
  }

  note(path: string, bytes: Uint8Array): void {
    let file = this.#files.get(path);
    if (!file) {
      file = { content: new MemoryContent(Buffer.alloc(0)), unsynced: new Map() };
      this.#setNames([path, file]);
    }
    this.#cache(file, bytes, 0);
  }

  /** Writes within one sector, to the page cache only. */
  #cache(file: SimulatedFile, bytes: Uint8Array, offset: number, hasFailed = false): void {
    const sector = Math.floor(offset / sectorBytes);
    const content = file.content.bytes.subarray(sector * sectorBytes, (sector + 1) * sectorBytes);
    const before = file.unsynced.get(sector)?.before ?? Buffer.from(content);
    file.unsynced.set(sector, { before, hasFailed });
    file.content.write(bytes, offset);
  }

  #changeNames(process: SimulatedProcess, change: () => void): Promise<void> {
    return this.#change(process, {
      complete: () => {
        change();
        this.#unsyncedNames = [];
      },
      interrupt: change,
    });
  }

  #setNames(...names: readonly (readonly [string, SimulatedFile | undefined])[]): void {
    const set = (path: string, file: SimulatedFile | undefined) => {
      if (file) this.#files.set(path, file);
      else this.#files.delete(path);
    };
    const before = names.map(([path]) => [path, this.#files.get(path)] as const);
    for (const [path, file] of names) set(path, file);
    this.#unsyncedNames.push(() => {
      for (const [path, file] of before) set(path, file);
    });
  }

  #change(process: SimulatedProcess, change: Change): Promise<void> {
    return new Promise((resolve, reject) => {
      const { failure } = this.condition;
      if (failure !== null) {
        this.#toldOfFailure.add(process);
        // A write that failed may have reached the disk all the same.
        if (this.#random.chance(0.3)) change.interrupt(true);
        this.#world.after(this.#latencyMs(), () => process.run(() => reject(new Error(`${failure}: simulated`))));
        return;
      }
      const complete = () => {
        if (!this.#underWay.delete(change)) return;
        change.complete();
        process.run(resolve);
      };
      this.#underWay.add(change);
      if (this.condition.hangs) this.#waiting.push(complete);
      else this.#world.after(this.#latencyMs(), complete);
    });
  }

  #latencyMs(): number {
    return this.#random.between(this.condition.minLatencyMs, this.condition.maxLatencyMs);
  }

  // What happens to the machine

  /** Writes go on where they hung. */
  endHang(): void {
    this.condition.hangs = false;
    for (const complete of this.#waiting.splice(0)) this.#world.after(this.#latencyMs(), complete);
  }

  recover(): void {
    this.condition.failure = null;
    this.endHang();
  }

  /** The process ended, and sometimes the machine lost its power as well. */
  crash(): void {
    this.#owner = null;
    this.#waiting = [];
    for (const change of this.#random.shuffled([...this.#underWay])) {
      if (this.#random.chance(0.5)) change.interrupt(false);
    }
    this.#underWay.clear();
    if (this.#random.chance(0.5)) this.#cutPower();
  }

  #cutPower(): void {
    const kept = this.#random.integer(this.#unsyncedNames.length + 1);
    for (const undo of this.#unsyncedNames.splice(0).slice(kept).reverse()) undo();
    for (const { content, unsynced } of this.#files.values()) {
      for (const [sector, { before }] of unsynced) {
        if (this.#random.chance(0.5)) content.write(before, sector * sectorBytes);
      }
      unsynced.clear();
    }
  }

  /** Flips one bit that somebody wrote. @returns where; `null` when there is nothing */
  flipBit(): string | null {
    // The log is large, and the few other files matter more.
    const rare = [...this.#files.keys()].filter((path) => !path.startsWith('log/'));
    const path = this.#random.pick(rare.length > 0 && this.#random.chance(0.5) ? rare : [...this.#files.keys(), '']);
    const file = this.#files.get(path);
    if (!file) return null;
    const { bytes } = file.content;
    const { from, to } = file.newestWrite ?? { from: 0, to: 0 };
    const written = [...bytes.keys()].filter((at) => bytes[at] !== 0 && (at < from || at >= to));
    if (written.length === 0) return null;
    this.#keepOriginal();
    const at = this.#random.pick(written);
    file.content.write(Uint8Array.of((bytes[at] ?? 0) ^ (1 << this.#random.integer(8))), at);
    return `${path} at byte ${at}`;
  }

  /** Somebody deletes the data directory. */
  empty(): void {
    this.replaceBy(new Map());
  }

  #keepOriginal(): void {
    this.#original ??= new Map(
      [...this.#files].map(([path, { content, newestWrite }]) => [
        path,
        { content: content.copy(), unsynced: new Map(), newestWrite },
      ]),
    );
  }

  copy(): DirectoryCopy {
    return new Map([...this.#files].map(([path, { content }]) => [path, Buffer.from(content.bytes)]));
  }

  /** Somebody restores the data directory from an older copy. */
  replaceBy(copy: DirectoryCopy): void {
    this.#keepOriginal();
    this.replace(copy);
  }

  /** Puts another data directory in place, while no process uses the disk. Returns the one that was there. */
  replace(copy: DirectoryCopy): DirectoryCopy {
    const before = this.copy();
    this.#unsyncedNames = [];
    this.#files = new Map(
      [...copy].map(([path, bytes]) => [path, { content: new MemoryContent(Buffer.from(bytes)), unsynced: new Map() }]),
    );
    return before;
  }

  /** The operator brings back what was there before. */
  restore(): void {
    if (!this.#original) return;
    this.#unsyncedNames = [];
    this.#files = this.#original;
    this.#original = null;
  }

  /** A process runs on it as it is now: the damage was harmless, and what was there before is out of date. */
  accept(): void {
    this.#original = null;
  }
}

function sectorsOf(offset: number, sizeBytes: number): number[] {
  const first = Math.floor(offset / sectorBytes);
  return Array.from({ length: Math.ceil((offset + sizeBytes) / sectorBytes) - first }, (_, i) => first + i);
}

/** Nothing comes of what a process began once it is dead. */
class SimulatedFiles implements Files {
  readonly backend = 'simulated';
  readonly place = 'the simulated disk';
  readonly #disk: SimulatedDisk;
  readonly #process: SimulatedProcess;

  constructor(disk: SimulatedDisk, process: SimulatedProcess) {
    this.#disk = disk;
    this.#process = process;
  }

  async lock(): Promise<void> {
    return this.#act(() => this.#disk.lock(this.#process));
  }

  async unlock(): Promise<void> {
    this.#disk.unlock(this.#process);
  }

  async list(folder: string): Promise<readonly string[]> {
    return this.#process.isAlive ? this.#disk.list(folder) : never();
  }

  async read(path: string): Promise<Buffer | null> {
    if (!this.#process.isAlive) return never();
    const file = this.#disk.file(path);
    return file ? Buffer.from(file.content.bytes) : null;
  }

  async create(path: string, sizeBytes: number): Promise<DataFile> {
    return this.#handle(path, await this.#act(() => this.#disk.create(this.#process, path, sizeBytes)));
  }

  async open(path: string): Promise<DataFile> {
    return this.#handle(path, await this.#act(() => this.#disk.sync(this.#process, path)));
  }

  rename(from: string, to: string): Promise<void> {
    return this.#act(() => this.#disk.rename(this.#process, from, to));
  }

  remove(path: string): Promise<void> {
    return this.#act(() => this.#disk.remove(this.#process, path));
  }

  note(path: string, bytes: Uint8Array): void {
    if (this.#process.isAlive) this.#disk.note(path, bytes);
  }

  #act<T>(work: () => Promise<T>): Promise<T> {
    return this.#process.act() ? work() : never();
  }

  #handle(path: string, file: SimulatedFile): DataFile {
    let isOpen = true;
    return {
      write: async (bytes, offset) => {
        if (!isOpen) throw new Error('This file is closed.');
        return this.#act(() => this.#disk.write(this.#process, path, file, bytes, offset));
      },
      read: async (offset, sizeBytes) =>
        this.#process.isAlive ? Buffer.from(file.content.bytes.subarray(offset, offset + sizeBytes)) : never(),
      close: async () => {
        isOpen = false;
      },
    };
  }
}
