import { setTimeout as sleep } from 'node:timers/promises';
import { Client, credentials } from '@grpc/grpc-js';
import { messageOf } from '../../../src/shared/grpc-messages/protocol.ts';
import { serviceName } from '../records.ts';
import type { System } from '../systems/system.ts';
import { watchCalls, watchRequest } from '../workloads.ts';

export interface ResumePlan {
  readonly watches: number;
  readonly afterRevision: number;
  /** A watch of Manifest is done when it has received so many instances. */
  readonly eventsOfEach: number;
  readonly timeoutMs: number;
}

interface WatchResponse {
  readonly revision: number | string;
  readonly change?: object | null;
  readonly statuses?: { readonly ids: readonly string[] } | null;
  readonly current?: object | null;
  readonly compacted?: object | null;
}

/** A build without groups sends one event for each instance. */
const instancesIn = ({ statuses, change, current }: WatchResponse): number =>
  statuses?.ids.length ?? (change || current ? 1 : 0);

const retryMs = 200;
const same = (bytes: Buffer): Buffer => bytes;

/**
 * Resumes one watch for each of the first services, spread over the members, and waits until all have their events. A
 * watch that breaks resumes again, as a client's watch does.
 * @returns how often a watch broke, and how often it got the whole state because its events were gone
 * @throws Error after the timeout
 */
export async function resumeWatches(
  { name, grpcTargets }: Pick<System, 'name' | 'grpcTargets'>,
  { watches, afterRevision, eventsOfEach, timeoutMs }: ResumePlan,
  signal: AbortSignal,
): Promise<Record<'broken' | 'compacted', number>> {
  const problems = { broken: 0, compacted: 0 };
  const deadline = Date.now() + timeoutMs;
  // A shared connection would still wait to reconnect after the restart.
  const options = { 'grpc.use_local_subchannel_pool': 1 };
  const clients = grpcTargets.map((target) => new Client(target, credentials.createInsecure(), options));
  const responses = messageOf('manifest.v1.WatchResponse');

  // biome-ignore lint/complexity/noExcessiveCognitiveComplexity: This function is older than the limit.
  async function follow(client: Client, service: string): Promise<void> {
    let [revision, events] = [afterRevision, 0];
    while (Date.now() < deadline) {
      signal.throwIfAborted();
      const stream = client.makeBidiStreamRequest(watchCalls[name].path, same, same, { deadline });
      stream.on('error', () => {});
      stream.write(Buffer.from(watchRequest(name, service, revision)));
      if (name === 'manifest') stream.end();
      try {
        for await (const bytes of stream) {
          if (name === 'etcd') return;
          const response = responses.deserialize(bytes) as WatchResponse;
          if (response.compacted) problems.compacted++;
          if (response.change || response.statuses) revision = Number(response.revision);
          events += instancesIn(response);
          if (events >= eventsOfEach) return;
        }
      } catch {
        // The watch is counted as broken below, like a watch that the member has ended.
      } finally {
        stream.cancel();
      }
      problems.broken++;
      await sleep(retryMs);
    }
    throw new Error(`The watch of ${service} got ${events} of ${eventsOfEach} events within ${timeoutMs} ms.`);
  }

  try {
    const services = Array.from({ length: watches }, (_, i) => serviceName(i));
    const ofClient = (at: number) => services.filter((_, i) => i % clients.length === at);
    await Promise.all(clients.flatMap((client, at) => ofClient(at).map((service) => follow(client, service))));
    return problems;
  } finally {
    for (const client of clients) client.close();
  }
}
