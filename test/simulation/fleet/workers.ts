import type { KeptRegistration } from '../../../src/client/registration/kept-registration.ts';
import type { ClientProcess } from './machine.ts';
import type { Ending } from './truth.ts';

/** A process that ends has this long to deregister. */
export const farewellMs = 500;

/** A primary forks its workers one after another. */
const forkMs = 200;

/** A process that registers itself. */
export interface Worker extends ClientProcess {
  kept?: KeptRegistration;
}

/** A process that has `crashed` or was `stopped` deregisters, unless it hangs. In the other cases, it just vanishes. */
export function end({ process, kept }: Worker, how: Ending): void {
  if (process.isPaused || (how !== 'crashed' && how !== 'stopped')) {
    process.kill();
    return;
  }
  void kept?.stop({ reason: how === 'crashed' ? 'exit code 1' : undefined });
  process.clock.after(farewellMs, () => process.kill());
}

/** The workers of a server after the first one, as under `node:cluster`. They share its port, and each one registers. */
export class FurtherWorkers {
  readonly #workers: Worker[];
  readonly #spawn: () => ClientProcess;
  #register: ((worker: Worker, number: number) => void) | undefined;

  constructor(count: number, spawn: () => ClientProcess) {
    this.#spawn = spawn;
    this.#workers = Array.from({ length: count }, spawn);
  }

  /** @param register gets each worker with its number, which is 2 for the first of them */
  register(register: (worker: Worker, number: number) => void): void {
    this.#register = register;
    for (const position of this.#workers.keys()) this.#fork(position);
  }

  /** Kills the last worker, and forks another one. The server keeps answering. Returns whether it has done so. */
  replaceLast(): boolean {
    const last = this.#workers.at(-1);
    if (!last || !this.#register || last.process.isPaused) return false;
    end(last, 'killed');
    this.#workers.splice(-1, 1, this.#spawn());
    this.#fork(this.#workers.length - 1);
    return true;
  }

  pause(): void {
    for (const { process } of this.#workers) process.pause();
  }

  resume(): void {
    for (const { process } of this.#workers) process.resume();
  }

  end(how: Ending): void {
    for (const worker of this.#workers.splice(0)) end(worker, how);
  }

  #fork(position: number): void {
    const worker = this.#workers[position];
    worker?.process.clock.after((position + 1) * forkMs, () => {
      if (this.#workers.includes(worker)) this.#register?.(worker, position + 2);
    });
  }
}
