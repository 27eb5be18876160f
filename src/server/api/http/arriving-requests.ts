import type { IncomingMessage, RequestListener, Server } from 'node:http';
import type { Socket } from 'node:net';
import { processScheduler } from '../../../shared/base/runtime/scheduler.ts';
import {
  interceptEvents,
  isPausedByHttpServer,
  parseFromDataEvents,
} from '../../../shared/listeners/node-internals.ts';
import type { HeldMemory } from '../admission/held-memory.ts';
import { receiveLater } from '../admission/socket-queues.ts';
import { IncompleteHead } from './long-heads.ts';

/** The time at which each postponed request was read from its socket. */
const arrivals = new WeakMap<IncomingMessage, number>();

/**
 * For each socket whose input was postponed, the time at which that input was read. The entry stays until it is parsed.
 */
const packets = new WeakMap<Socket, number>();

/**
 * Limits how many HTTP requests begin in one iteration of the event loop. A packet can contain ten requests, and thousands
 * of connections can each send a packet at the same time. Raft's messages must not wait for all of them.
 */
export function paceRequests(server: Server): void {
  const [handle] = server.listeners('request') as [RequestListener];
  server.off('request', handle);
  server.on('request', (request, response) => {
    if (processScheduler.isFree('receive')) return handle(request, response);
    const { socket } = request;
    arrivals.set(request, arrivalOf(request));
    receiveLater(socket, () => {
      if (socket.destroyed) processScheduler.backlog.dropped();
      else handle(request, response);
    });
  });
}

/**
 * Limits how many packets are parsed in one iteration of the event loop. A packet can contain 10,000 chunks of a body, which
 * take 15 ms to parse, and a client can keep sending chunks even after the response. Node alone would parse up to 2 MB
 * of each connection in one iteration.
 * @param memory counts the packets that wait to be parsed, and long URLs that are still arriving
 */
export function paceParsing(server: Server, memory: HeldMemory): void {
  const heads = new WeakMap<Socket, IncompleteHead>();
  server.prependListener('request', (request) => heads.get(request.socket)?.beginRequest(request));
  server.on('connection', (socket: Socket) => {
    const head = new IncompleteHead(memory.of(socket));
    heads.set(socket, head);
    const waiting = memory.of(socket);
    let isWaiting = false;
    let isDequeued = false;
    interceptEvents(socket, (emit) => (event, ...values) => {
      if (event !== 'data') return emit(event, ...values);
      const [bytes] = values as [Buffer];
      if (isDequeued || processScheduler.isFree('receive')) {
        isDequeued = false;
        waiting.set(0);
        head.beginPacket(bytes.length);
        emit(event, ...values);
        head.endPacket();
        if (socket.readableLength === 0) packets.delete(socket);
        return true;
      }
      socket.pause();
      socket.unshift(bytes);
      waiting.set(bytes.length);
      if (isWaiting) return true;
      isWaiting = true;
      if (!packets.has(socket)) packets.set(socket, performance.now());
      const proceed = () => {
        isWaiting = false;
        if (socket.destroyed) processScheduler.backlog.dropped();
        // A socket that Node has paused must stay paused until the client reads its responses.
        if (isPausedByHttpServer(socket) || socket.destroyed) return;
        isDequeued = true;
        socket.resume();
      };
      receiveLater(socket, proceed, bytes.length);
      return true;
    });
    socket.once('close', () => {
      waiting.set(0);
      head.close();
    });
    parseFromDataEvents(socket);
  });
}

/** Records when the next packet of this socket was really read, for a packet that the fast path passes on to Node. */
export function noteArrival(socket: Socket, arrivedMs: number): void {
  packets.set(socket, arrivedMs);
}

/** Returns when a request was read from its socket. Call this when the handling of the request begins. */
export function arrivalOf(request: IncomingMessage): number {
  return arrivals.get(request) ?? packets.get(request.socket) ?? performance.now();
}
