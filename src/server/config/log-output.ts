import { write, writeSync } from 'node:fs';
import type { DestinationStream } from 'pino';
import { inOwnMemory } from '../../shared/base/own-memory.ts';

/** New lines are dropped while this many bytes wait to be written. */
const maxWaitingBytes = 1024 * 1024;

/** The time until a write is tried again after the pipe was full. */
const retryMs = 100;

/** How long a process that ends waits for the reader of its log. */
const maxExitMs = 1_000;

/**
 * Writes the log without waiting for it. A full disk must not end a member, and a reader that stops must not block it: lines
 * are lost instead. pino's own output waits for ever when a process ends while the disk is full.
 */
export class LogOutput implements DestinationStream {
  readonly #fd: number;
  readonly #waiting: Buffer[] = [];
  #waitingBytes = 0;
  /** Whether an `fs.write` is in progress. Its bytes are no longer in `#waiting`. */
  #isWriting = false;
  #retryTimer: NodeJS.Timeout | null = null;

  constructor(fd: number) {
    this.#fd = fd;
    process.once('exit', () => this.#writeRest());
  }

  write(line: string): void {
    const bytes = Buffer.from(line);
    if (this.#waitingBytes + bytes.length > maxWaitingBytes) return;
    // A write can block for long, and each waiting line would then keep a block of the buffer pool in memory.
    this.#waiting.push(this.#isWriting ? inOwnMemory(bytes) : bytes);
    this.#waitingBytes += bytes.length;
    this.#writeNext();
  }

  #take(): Buffer {
    this.#waitingBytes = 0;
    return Buffer.concat(this.#waiting.splice(0));
  }

  #putBack(bytes: Buffer): void {
    this.#waiting.unshift(bytes);
    this.#waitingBytes += bytes.length;
  }

  #writeNext(): void {
    if (this.#isWriting || this.#retryTimer || this.#waiting.length === 0) return;
    this.#isWriting = true;
    const bytes = this.#take();
    write(this.#fd, bytes, (error, written) => {
      this.#isWriting = false;
      if (error?.code === 'EAGAIN') {
        this.#putBack(bytes);
        this.#retryTimer = setTimeout(() => {
          this.#retryTimer = null;
          this.#writeNext();
        }, retryMs);
        return;
      }
      if (!error && written < bytes.length) this.#putBack(bytes.subarray(written));
      this.#writeNext();
    });
  }

  #writeRest(): void {
    const untilMs = performance.now() + maxExitMs;
    for (let bytes = this.#take(); bytes.length > 0 && performance.now() < untilMs;) {
      try {
        bytes = bytes.subarray(writeSync(this.#fd, bytes));
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== 'EAGAIN') return;
        Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 10);
      }
    }
  }
}
