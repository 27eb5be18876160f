import { setImmediate } from 'node:timers/promises';
import { getHeapSpaceStatistics, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

setFlagsFromString('--expose-gc');
const collect = runInNewContext('gc') as () => void;

/** Whether something still refers to the object. To be polled: a `WeakRef` keeps its object until the end of the turn. */
export function isKept(reference: WeakRef<object>): boolean {
  collect();
  return reference.deref() !== undefined;
}

/** Bytes of the heap, without garbage. */
export function heapUsed(): number {
  collect();
  return process.memoryUsage().heapUsed;
}

/** V8 keeps compiled code in these spaces, and discards the code that it has optimised for an object together with that object. */
const spacesOfCode = /^(code|trusted)_/;

/** Bytes of the data in the heap and of all buffers, without garbage. */
export function memoryUsed(): number {
  // V8 frees buffers in the background, and finishes that at the next collection.
  collect();
  collect();
  const spaces = getHeapSpaceStatistics().filter(({ space_name }) => !spacesOfCode.test(space_name));
  return spaces.reduce((sum, { space_used_size }) => sum + space_used_size, process.memoryUsage().arrayBuffers);
}

/** Finds the work that keeps a block of Node's buffer pool in memory. A block has 64 KiB. */
export class PoolBlocks {
  readonly #blocks: { readonly block: WeakRef<object>; readonly work: string }[] = [];

  /** Uses up the current block, as other traffic would, and notes which work has had it. */
  endOf(work: string): void {
    const { buffer } = Buffer.allocUnsafe(1);
    this.#blocks.push({ block: new WeakRef(buffer), work });
    while (Buffer.allocUnsafe(Buffer.poolSize / 8).buffer === buffer);
  }

  /** Returns the work whose blocks are still in memory. */
  async kept(): Promise<string[]> {
    await setImmediate();
    collect();
    return this.#blocks.filter(({ block }) => block.deref()).map(({ work }) => work);
  }
}
