import type { Socket } from 'node:net';
import { processScheduler } from '../../base/runtime/scheduler.ts';
import { clientOf } from './client-address.ts';

/** The work of one socket that waits in the lane `receive`. The lane refers only to this, and never to the socket. */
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

  /** For a closed socket: the other connections of its client can take many seconds, and it keeps its memory until then. */
  release(): void {
    for (const work of this.#waiting.splice(0)) processScheduler.later('release', this.#client, work);
  }
}

const lines = new WeakMap<Socket, SocketLine>();

/** Does the work in a later turn, after all that the socket has received so far. @param bytes that it has to process */
export function receiveLater(socket: Socket, work: () => void, bytes = 0): void {
  let line = lines.get(socket);
  if (!line) {
    line = new SocketLine(clientOf(socket.remoteAddress));
    lines.set(socket, line);
  }
  line.add(work, bytes);
  if (socket.destroyed) line.release();
}

/** As `receiveLater`, but now if the lane is free. */
export function receiveInTurn(socket: Socket, work: () => void): void {
  if (processScheduler.isFree('receive')) work();
  else receiveLater(socket, work);
}

/**
 * Limits how many connections end in one turn of the event loop. A host can close thousands at the same time, and each can
 * take a millisecond if a request was not complete. Consensus must not wait for all of them.
 * No end overtakes the input: a process can send its deregistration and exit.
 */
export function endInTurns(socket: Socket, client: string): void {
  const emit = socket.emit.bind(socket) as (event: string | symbol, ...values: unknown[]) => boolean;
  socket.emit = (event: string | symbol, ...values: unknown[]) => {
    if (event === 'end') {
      // The connection may have been closed in the meantime. Nothing may follow that.
      receiveInTurn(socket, () => socket.destroyed || emit(event));
    } else if (event === 'error' || event === 'close') {
      lines.get(socket)?.release();
      processScheduler.run('release', client, () => emit(event, ...values));
    } else {
      return emit(event, ...values);
    }
    return true;
  };
}
