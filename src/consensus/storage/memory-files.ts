import { DurableStorage } from './durable-storage.ts';
import type { DataFile, Files } from './files.ts';
import { StorageLockedError } from './storage.ts';

/**
 * Keeps files in memory, for tests and temporary members. Pass the same object to a new storage to simulate a restart.
 */
export class MemoryFiles implements Files {
  readonly backend = 'memory';
  readonly place = 'memory';
  /** The content of each file by its path. Folders exist only as prefixes of paths. */
  readonly contents: Map<string, MemoryContent>;
  #isLocked = false;

  constructor(contents: ReadonlyMap<string, MemoryContent> = new Map()) {
    this.contents = new Map([...contents].map(([path, content]) => [path, content.copy()]));
  }

  async lock(): Promise<void> {
    if (this.#isLocked) throw new StorageLockedError('Another member uses this memory.');
    this.#isLocked = true;
  }

  async unlock(): Promise<void> {
    this.#isLocked = false;
  }

  async list(folder: string): Promise<readonly string[]> {
    const prefix = folder === '.' ? '' : `${folder}/`;
    const names = [...this.contents.keys()]
      .filter((path) => path.startsWith(prefix))
      .map((path) => path.slice(prefix.length));
    return names.filter((name) => !name.includes('/')).sort();
  }

  async read(path: string): Promise<Buffer | null> {
    const content = this.contents.get(path);
    return content ? Buffer.from(content.bytes) : null;
  }

  async create(path: string, sizeBytes: number): Promise<DataFile> {
    const content = new MemoryContent(Buffer.alloc(sizeBytes));
    this.contents.set(path, content);
    return new MemoryFile(content);
  }

  async open(path: string): Promise<DataFile> {
    return new MemoryFile(this.#existing(path));
  }

  async rename(from: string, to: string): Promise<void> {
    this.contents.set(to, this.#existing(from));
    this.contents.delete(from);
  }

  async remove(path: string): Promise<void> {
    this.#existing(path);
    this.contents.delete(path);
  }

  note(path: string, bytes: Uint8Array): void {
    this.contents.set(path, new MemoryContent(Buffer.from(bytes)));
  }

  #existing(path: string): MemoryContent {
    const content = this.contents.get(path);
    if (!content) throw new Error(`ENOENT: there is no file ${path}`);
    return content;
  }
}

export class MemoryContent {
  #buffer: Buffer;
  #sizeBytes: number;

  constructor(buffer: Buffer) {
    this.#buffer = buffer;
    this.#sizeBytes = buffer.length;
  }

  get bytes(): Buffer {
    return this.#buffer.subarray(0, this.#sizeBytes);
  }

  write(bytes: Uint8Array, offset: number): void {
    const end = offset + bytes.length;
    if (end > this.#buffer.length) this.#buffer = Buffer.concat([this.#buffer, Buffer.alloc(end)]);
    this.#buffer.set(bytes, offset);
    this.#sizeBytes = Math.max(this.#sizeBytes, end);
  }

  copy(): MemoryContent {
    return new MemoryContent(Buffer.from(this.bytes));
  }
}

class MemoryFile implements DataFile {
  #content: MemoryContent | null;

  constructor(content: MemoryContent) {
    this.#content = content;
  }

  async write(bytes: Uint8Array, offset: number): Promise<void> {
    this.#open.write(bytes, offset);
  }

  async read(offset: number, sizeBytes: number): Promise<Buffer> {
    return Buffer.from(this.#open.bytes.subarray(offset, offset + sizeBytes));
  }

  async close(): Promise<void> {
    this.#content = null;
  }

  get #open(): MemoryContent {
    if (!this.#content) throw new Error('This file is closed.');
    return this.#content;
  }
}

/** Log files in memory are small, so that a member starts quickly. */
const segmentBytes = 256 * 1024;

export function memoryStorage(files: Files = new MemoryFiles()): DurableStorage {
  return new DurableStorage(files, segmentBytes);
}
