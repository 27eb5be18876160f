import type { DataFile, Files } from '../../../src/consensus/storage/files.ts';

/** What happens to the next write. */
export interface Gate {
  /** Resolves when a write waits at the gate. */
  readonly reached: Promise<void>;
  /** Lets it go on to the file. */
  open(): void;
  /** Lets it fail, without reaching the file. */
  fail(error: Error): void;
}

/** Any files, with the faults that a test asks for. */
export class FaultyFiles implements Files {
  readonly #files: Files;
  /** The path of every write that reached a file, in order. */
  readonly writes: string[] = [];
  /** Each write waits for this. */
  beforeWrite: () => Promise<void> = () => Promise.resolve();
  /** Deleting a file fails with this. */
  failsRemovals: Error | null = null;
  readonly #gates: { reach: () => void; passed: Promise<void> }[] = [];

  constructor(files: Files) {
    this.#files = files;
  }

  get backend(): string {
    return this.#files.backend;
  }

  get place(): string {
    return this.#files.place;
  }

  /** Stops the next write that has no gate yet. */
  gate(): Gate {
    const gate = { reach: () => {}, open: () => {}, fail: (_: Error) => {} };
    const reached = new Promise<void>((resolve) => {
      gate.reach = resolve;
    });
    const passed = new Promise<void>((resolve, reject) => {
      gate.open = resolve;
      gate.fail = reject;
    });
    passed.catch(() => {});
    this.#gates.push({ reach: () => gate.reach(), passed });
    return { reached, open: gate.open, fail: gate.fail };
  }

  failNextWrite(error: Error): void {
    this.gate().fail(error);
  }

  async create(path: string, sizeBytes: number): Promise<DataFile> {
    return this.#gated(path, await this.#files.create(path, sizeBytes));
  }

  async open(path: string): Promise<DataFile> {
    return this.#gated(path, await this.#files.open(path));
  }

  #gated(path: string, file: DataFile): DataFile {
    return {
      read: (offset, sizeBytes) => file.read(offset, sizeBytes),
      write: async (bytes, offset) => {
        const gate = this.#gates.shift();
        gate?.reach();
        await gate?.passed;
        await this.beforeWrite();
        this.writes.push(path);
        await file.write(bytes, offset);
      },
      close: () => file.close(),
    };
  }

  async remove(path: string): Promise<void> {
    if (this.failsRemovals) throw this.failsRemovals;
    await this.#files.remove(path);
  }

  lock(folders: readonly string[]): Promise<void> {
    return this.#files.lock(folders);
  }

  list(folder: string): Promise<readonly string[]> {
    return this.#files.list(folder);
  }

  read(path: string): Promise<Buffer | null> {
    return this.#files.read(path);
  }

  rename(from: string, to: string): Promise<void> {
    return this.#files.rename(from, to);
  }

  note(path: string, bytes: Uint8Array): void {
    this.#files.note(path, bytes);
  }

  unlock(): Promise<void> {
    return this.#files.unlock();
  }
}
