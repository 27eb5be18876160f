import type { Socket } from 'node:net';
import { processScheduler } from '../../../shared/base/runtime/scheduler.ts';
import { interceptEvents } from '../../../shared/listeners/node-internals.ts';
import { clientOf } from './client-address.ts';

/**
 * The queue of one socket's work in the scheduler's lane `receive`. The lane refers only to this queue, so it does not
 * keep a closed socket in memory.
 */
class SocketLine {
  readonly #client: string;
  readonly #waiting: (() => void)[] = [];
  readonly #next = (): void => this.#waiting.shift()?.();

  constructor(client: string) {
    this.#client = client;
  }

  add(work: () => void, bytes: number): void {
    this.#waiting.push(work);
    processScheduler.later('receive', this.#client, this.#next, bytes);
  }

  /**
   * Moves the work of a closed socket to the lane `release`. In the lane `receive`, the work could wait many seconds
   * behind the client's other connections, and would keep the socket's memory that long.
   */
  release(): void {
    for (const work of this.#waiting.splice(0)) processScheduler.later('release', this.#client, work);
  }
}

const lines = new WeakMap<Socket, SocketLine>();

/**
 * Runs the work in a later iteration of the event loop, after all earlier work of this socket.
 * @param bytes the amount of input that the work has to process
 */
export function receiveLater(socket: Socket, work: () => void, bytes = 0): void {
  let line = lines.get(socket);
  if (!line) {
    line = new SocketLine(clientOf(socket.remoteAddress));
    lines.set(socket, line);
  }
  line.add(work, bytes);
  if (socket.destroyed) line.release();
}

/** Runs the work now if the lane `receive` is free, and otherwise queues it with `receiveLater`. */
export function receiveWhenFree(socket: Socket, work: () => void): void {
  if (processScheduler.isFree('receive')) work();
  else receiveLater(socket, work);
}

/**
 * Limits how many connections end in one iteration of the event loop. A host can close thousands of connections at once, and
 * each can take a millisecond if its request was incomplete. Raft's messages must not wait for all of that. The `end`
 * event stays behind the socket's queued input, because a process can send its deregistration and exit.
 */
export function paceEnds(socket: Socket, client: string): void {
  interceptEvents(socket, (emit) => (event, ...values) => {
    if (event === 'end') {
      // The socket may have been destroyed while the event waited. A destroyed socket must not emit `end`.
      receiveWhenFree(socket, () => socket.destroyed || emit(event));
    } else if (event === 'error' || event === 'close') {
      lines.get(socket)?.release();
      processScheduler.run('release', client, () => emit(event, ...values));
    } else {
      return emit(event, ...values);
    }
    return true;
  });
}
