import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import type { ManifestClient } from '../../../src/client/manifest-client.ts';
import { fastProgram } from '../../harness/cluster.ts';
import { openEvents } from '../../harness/event-source.ts';
import type { Received } from './received.ts';

/** One watch that goes on for the whole run. */
export interface Watcher {
  readonly received: Received;
  /** Settles after the signal has ended the watch. @throws if the watch ended earlier */
  readonly done: Promise<void>;
}

export type Resumption = 'header' | 'parameter';

/** Reads Server-Sent Events and goes on at the next member when a stream ends, as an `EventSource` would. */
export function watchEvents(
  urls: readonly string[],
  received: Received,
  { from, resumesBy }: { readonly from: number | null; readonly resumesBy: Resumption },
  signal: AbortSignal,
): Watcher {
  let last = from;
  let isOpened = false;
  // biome-ignore lint/complexity/noExcessiveCognitiveComplexity: This function is older than the limit.
  const run = async () => {
    for (let turn = 0; !signal.aborted; turn++) {
      const query = new URLSearchParams();
      for (const [name, value] of Object.entries(received.part)) query.set(name, value);
      if (last === null) query.set('initial', 'true');
      else if (resumesBy === 'parameter') query.set('from', String(last));
      const headers: Record<string, string> =
        resumesBy === 'header' && last !== null ? { 'last-event-id': String(last) } : {};
      try {
        const stream = await openEvents(`${urls[turn % urls.length]}/v1/watch?${query}`, signal, headers);
        if (stream.status === 200) {
          if (isOpened) received.reconnected();
          isOpened = true;
          for await (const { event, id, data } of stream.events) {
            last = id ?? last;
            received.take(event, id, data);
          }
        }
      } catch {
        // The connection broke. The next member has the same history.
      }
      // Many watchers must not reconnect at the same moment.
      if (!signal.aborted) await new Promise((resolve) => setTimeout(resolve, 20 + Math.random() * 180));
    }
  };
  return { received, done: run() };
}

/** Watches with the TypeScript client. */
export function watchWithClient(
  client: ManifestClient,
  received: Received,
  from: number,
  signal: AbortSignal,
): Watcher {
  const { service, tag } = received.part;
  const query = { services: service === undefined ? undefined : [service], tags: tag === undefined ? [] : [tag], from };
  const run = async () => {
    try {
      for await (const event of client.watch(query, { signal })) {
        received.take(
          event.type,
          'revision' in event ? event.revision : null,
          'record' in event ? event.record : undefined,
        );
      }
    } catch (error) {
      if (!signal.aborted) throw error;
    }
  };
  return { received, done: run() };
}

/** Watches with `chora-manifest watch -o json`. */
export function watchWithCommand(
  urls: readonly string[],
  received: Received,
  from: number,
  signal: AbortSignal,
): Watcher {
  const child = spawn(
    process.execPath,
    [fastProgram(), 'watch', '--from', String(from), '--url', urls.join(','), '-o', 'json'],
    { stdio: ['ignore', 'pipe', 'ignore'], env: { PATH: process.env.PATH ?? '' } },
  );
  signal.addEventListener('abort', () => child.kill('SIGKILL'), { once: true });
  const run = async () => {
    const exited = once(child, 'exit');
    for await (const line of createInterface(child.stdout)) {
      const { event, revision, record } = JSON.parse(line);
      received.take(event, revision ?? null, record);
    }
    const [code] = await exited;
    if (!signal.aborted) throw new Error(`chora-manifest watch ended with exit code ${code}`);
  };
  return { received, done: run() };
}
