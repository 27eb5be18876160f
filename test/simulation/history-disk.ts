import { EventEmitter } from 'node:events';
import { pino } from 'pino';
import type { Database } from '../../src/projections/history/archive/archive-pages.ts';
import { EventArchive } from '../../src/projections/history/archive/event-archive.ts';
import { never, type SimulatedProcess } from './process.ts';
import type { SimulatedRandom } from './random.ts';

type Key = string | Buffer;
type Operation = { readonly type: 'put' | 'del'; readonly key: Key; readonly value?: Buffer };

interface Range {
  readonly gt?: Key;
  readonly gte?: Key;
  readonly lt?: Key;
  readonly lte?: Key;
  readonly reverse?: boolean;
  readonly limit?: number;
}

/** The LevelDB of one machine. A batch is atomic, and a crash loses the latest batches that were not synced. */
export class HistoryDisk {
  readonly #random: SimulatedRandom;
  #synced = new Map<string, Buffer>();
  #unsynced: (readonly Operation[])[] = [];
  #values = new Map<string, Buffer>();

  constructor(random: SimulatedRandom) {
    this.#random = random;
  }

  erase(): void {
    this.#synced = new Map();
    this.#unsynced = [];
  }

  /** Returns the archive of a new process. The process before it has crashed. */
  archiveOf(process: SimulatedProcess): EventArchive {
    this.#values = new Map(this.#synced);
    this.#unsynced = this.#unsynced.slice(0, this.#random.integer(this.#unsynced.length + 1));
    for (const batch of this.#unsynced) this.#apply(batch);
    const later = <T>(work: () => T): Promise<T> =>
      new Promise((resolve) => process.clock.after(this.#random.around(1), () => resolve(work())));
    const events = new EventEmitter();
    const write = (batch: readonly Operation[]): Promise<void> =>
      later(() => {
        if (!process.act()) return never<void>();
        this.#unsynced.push(batch);
        this.#apply(batch);
        return void events.emit('write', batch);
      }).then();
    const database = Object.assign(events, {
      location: '',
      get: (key: string) => later(() => this.#values.get(key)),
      keys: (range: Range) => ({ all: () => later(() => this.#keysIn(range)) }),
      iterator: (range: Range) => ({
        all: () => later(() => this.#keysIn(range).map((key) => [key, this.#values.get(key)])),
      }),
      batch: write,
      del: (key: Key) => write([{ type: 'del', key }]),
      clear: (range: Range = {}) => write(this.#keysIn(range).map((key) => ({ type: 'del', key }))),
      approximateSize: async () => 0,
      compactRange: async () => {},
    });
    return new EventArchive(() => database as unknown as Database, pino({ level: 'silent' }), {
      clock: process.clock,
      freeBytes: async () => 2 ** 40,
      isBusy: () => false,
      sync: () =>
        later(() => {
          this.#synced = new Map(this.#values);
          this.#unsynced = [];
        }),
    });
  }

  #apply(batch: readonly Operation[]): void {
    for (const { key, value } of batch) {
      if (value) this.#values.set(String(key), value);
      else this.#values.delete(String(key));
    }
  }

  #keysIn({ gt = '', gte = '', lt = '~', lte = '~', reverse, limit }: Range): string[] {
    const isIn = (key: string) => key > String(gt) && key >= String(gte) && key < String(lt) && key <= String(lte);
    const keys = [...this.#values.keys()].filter(isIn).sort();
    return (reverse ? keys.reverse() : keys).slice(0, limit);
  }
}
