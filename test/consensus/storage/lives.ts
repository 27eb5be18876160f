import { DurableStorage } from '../../../src/consensus/storage/durable-storage.ts';
import type { OpenedStorage } from '../../../src/consensus/storage/storage.ts';
import { FaultyFiles } from './faulty-files.ts';
import { identity, membership } from './samples.ts';
import type { FilesWorld } from './worlds.ts';

/** So small that a log of a few entries has several files. */
export const segmentBytes = 4096;

/** One life of a member's storage: from an opening to a close or a crash. */
export interface Life {
  readonly storage: DurableStorage;
  readonly files: FaultyFiles;
  readonly opened: OpenedStorage;
}

/** A data directory and the lives that its storage has one after the other. */
export class Lives {
  readonly world: FilesWorld;
  readonly #storages: DurableStorage[] = [];

  constructor(world: FilesWorld) {
    this.world = world;
  }

  /** Storage over the data, not open yet. */
  next(): { storage: DurableStorage; files: FaultyFiles } {
    const files = new FaultyFiles(this.world.files());
    const storage = new DurableStorage(files, segmentBytes);
    this.#storages.push(storage);
    return { storage, files };
  }

  /** The first life: an empty directory is opened and a member made in it. */
  async begin(): Promise<Life> {
    const { storage, files } = this.next();
    await storage.open();
    const opened = await storage.initialise(identity, membership);
    files.writes.length = 0;
    return { storage, files, opened };
  }

  /** Closes what is open and opens the data again. */
  async reopen(): Promise<Life> {
    await this.close();
    return this.#open();
  }

  /** Ends what is open as SIGKILL would and opens the data again. */
  async reopenAfterCrash(): Promise<Life> {
    this.world.crash();
    return this.#open();
  }

  async close(): Promise<void> {
    await this.#storages.at(-1)?.close();
  }

  /** Closes, changes files, and opens again. */
  async reopenAltered(change: (contents: Map<string, Buffer>) => void): Promise<Life> {
    await this.close();
    const contents = this.world.contents();
    change(contents);
    this.world.replace(contents);
    return this.#open();
  }

  /** The paths of the files, once the storage is closed. */
  async paths(): Promise<readonly string[]> {
    await this.close();
    return [...this.world.contents().keys()].sort();
  }

  async #open(): Promise<Life> {
    const { storage, files } = this.next();
    const opened = await storage.open();
    if (!opened) throw new Error('there is nothing in the directory');
    return { storage, files, opened };
  }
}
