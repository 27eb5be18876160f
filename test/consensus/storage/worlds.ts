import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { DiskFiles, type Files } from '../../../src/consensus/storage/files.ts';
import { MemoryFiles } from '../../../src/consensus/storage/memory-files.ts';
import { SimulatedDisk } from '../../simulation/disk.ts';
import { SimulatedProcess } from '../../simulation/process.ts';
import { SimulatedRandom } from '../../simulation/random.ts';
import { SimulatedWorld } from '../../simulation/world.ts';

/** One data directory, or what stands for it, over the lives of the processes that use it. */
export interface FilesWorld {
  /** Each call returns the files for one more opener. */
  files(): Files;
  /** The process that has the files open ends as SIGKILL would end it, or with its machine. */
  crash(): void;
  /** The content of every file that storage wrote, by path. To be used while nobody has them open. */
  contents(): Map<string, Buffer>;
  replace(contents: ReadonlyMap<string, Buffer>): void;
  destroy(): Promise<void>;
}

export class MemoryWorld implements FilesWorld {
  #files = new MemoryFiles();

  files(): Files {
    return this.#files;
  }

  /** What the files hold at this moment is all that the next process gets. */
  crash(): void {
    this.#files = new MemoryFiles(this.#files.contents);
  }

  contents(): Map<string, Buffer> {
    return new Map([...this.#files.contents].map(([path, { bytes }]) => [path, Buffer.from(bytes)]));
  }

  replace(contents: ReadonlyMap<string, Buffer>): void {
    this.#files = new MemoryFiles();
    for (const [path, bytes] of contents) this.#files.note(path, bytes);
  }

  async destroy(): Promise<void> {}
}

export class DiskWorld implements FilesWorld {
  readonly #root = mkdtempSync(join(tmpdir(), 'manifest-storage-'));
  readonly #opened: DiskFiles[] = [];
  #life = 0;

  get directory(): string {
    return join(this.#root, `life-${this.#life}`);
  }

  files(): Files {
    const files = new DiskFiles(this.directory);
    this.#opened.push(files);
    return files;
  }

  crash(): void {
    const before = this.directory;
    this.#life++;
    // The log renames its next file in the background. A copy that fails because of that is made again.
    for (let isCopied = false; !isCopied;) {
      try {
        cpSync(before, this.directory, { recursive: true });
        isCopied = true;
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
        rmSync(this.directory, { recursive: true });
      }
    }
  }

  contents(): Map<string, Buffer> {
    const files = readdirSync(this.directory, { recursive: true, withFileTypes: true }).filter((each) => each.isFile());
    const paths = files.map(({ parentPath, name }) => join(parentPath, name).slice(this.directory.length + 1));
    return new Map(
      paths
        .filter((path) => !path.startsWith('history/'))
        .map((path) => [path, readFileSync(join(this.directory, path))]),
    );
  }

  replace(contents: ReadonlyMap<string, Buffer>): void {
    for (const path of this.contents().keys()) rmSync(join(this.directory, path));
    for (const [path, bytes] of contents) writeFileSync(join(this.directory, path), bytes);
  }

  async destroy(): Promise<void> {
    for (const files of this.#opened) await files.unlock();
    rmSync(this.#root, { recursive: true });
  }
}

/** Everything takes a turn of the event loop. */
class ImmediateWorld extends SimulatedWorld {
  override after(_delayMs: number, run: () => void): () => void {
    const immediate = setImmediate(run);
    return () => clearImmediate(immediate);
  }
}

/** The simulator's disk: a crash keeps any sectors of a write in progress, and sometimes the page cache is lost as well. */
export class SimulatedDiskWorld implements FilesWorld {
  readonly #world = new ImmediateWorld(null);
  readonly #disk: SimulatedDisk;
  #process: SimulatedProcess;

  constructor(seed = '') {
    this.#disk = new SimulatedDisk(this.#world, new SimulatedRandom(seed));
    this.#process = this.#start();
  }

  #start(): SimulatedProcess {
    const clock = { rate: 1, wallOffsetMs: 0, turnMs: 0 };
    return new SimulatedProcess(
      'member',
      this.#world,
      clock,
      () => 0,
      () => {},
    );
  }

  files(): Files {
    return this.#disk.files(this.#process);
  }

  /** Whether writes fail from now on. */
  set failsWrites(fails: boolean) {
    this.#disk.condition.failure = fails ? 'EIO' : null;
  }

  crash(): void {
    this.#process.kill();
    this.#disk.crash();
    this.#process = this.#start();
  }

  contents(): Map<string, Buffer> {
    return new Map(this.#disk.copy());
  }

  replace(contents: ReadonlyMap<string, Buffer>): void {
    this.#disk.replace(contents);
  }

  async destroy(): Promise<void> {}
}
