import { close, write } from 'node:fs';
import { promisify } from 'node:util';

const fs = { close: promisify(close), write: promisify(write) };

const writeAfterMs = 50;

/** A write to an open file succeeds even after somebody has deleted the file. Opening it again creates it again. */
const keepOpenMs = 1_000;

interface Note {
  readonly path: string;
  readonly bytes: Uint8Array;
}

/**
 * Implements `Files.note` for `DiskFiles`. The file stays open between notes, because each call of the file system
 * wakes a thread of the pool, and then the main thread.
 */
export class NoteFile {
  readonly #open: (path: string) => Promise<number>;
  #file: { readonly path: string; readonly descriptor: number; readonly openedMs: number } | null = null;
  #pending: Note | null = null;
  #timer: NodeJS.Timeout | undefined;
  #work: Promise<void> = Promise.resolve();

  /** @param open opens or creates a file, and returns its descriptor */
  constructor(open: (path: string) => Promise<number>) {
    this.#open = open;
  }

  note(path: string, bytes: Uint8Array): void {
    if (!this.#pending) this.#timer = setTimeout(() => this.#flush(), writeAfterMs).unref();
    this.#pending = { path, bytes };
  }

  /** Makes the next note open its file again. Call it when the file may have been moved or removed. */
  release(): void {
    this.#enqueue(() => this.#closeFile());
  }

  /** Writes the pending note, and closes the file. */
  close(): Promise<void> {
    this.#flush();
    this.release();
    return this.#work;
  }

  #flush(): void {
    const note = this.#pending;
    clearTimeout(this.#timer);
    this.#pending = null;
    if (note) this.#enqueue(() => this.#write(note));
  }

  #enqueue(step: () => Promise<void>): void {
    // The error is ignored: a disk that fails this step also fails the next write to the log, which is reported.
    this.#work = this.#work.then(step).catch(() => {});
  }

  async #write({ path, bytes }: Note): Promise<void> {
    const nowMs = performance.now();
    if (this.#file?.path !== path || nowMs - this.#file.openedMs >= keepOpenMs) await this.#closeFile();
    this.#file ??= { path, descriptor: await this.#open(path), openedMs: nowMs };
    await fs.write(this.#file.descriptor, bytes, 0, bytes.length, 0);
  }

  async #closeFile(): Promise<void> {
    const file = this.#file;
    this.#file = null;
    if (file) await fs.close(file.descriptor);
  }
}
