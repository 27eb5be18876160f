/** Recognises instances of several services that fell silent together, and so probably have one cause. */

import { longStep, type Sliced, slice } from '../../base/slices.ts';
import { endpointOf } from '../../model/endpoints.ts';
import { nodeNameOf } from '../../model/nodes/nodes.ts';
import { earliestMsOf, type Loss, latestMsOf } from './losses.ts';
import { listOf } from './sentences.ts';

/** On different hosts, fewer services than this can fall silent together by chance, or because one needs the other. */
const leastServices = 3;

export interface SharedSilence {
  /** The names of the other services, sorted. */
  readonly others: readonly string[];
  /** The host, if all the silent instances run on the same one. */
  readonly host: string | undefined;
}

/** @param failures the failures of all services around the time of the loss */
export function* findingSharedSilence(loss: Loss, failures: readonly Loss[]): Sliced<SharedSilence | undefined> {
  if (loss.kind !== 'heartbeats') return undefined;
  const host = hostOf(loss);
  const [everywhere, onHost] = [new Set<string>(), new Set<string>()];
  let isOneHost = true;
  for (const other of failures) {
    if (slice.isOver(longStep / 4)) yield;
    // Each instance fell silent between its last heartbeat and the next one, so those periods overlap.
    const isTogether = earliestMsOf(other) <= latestMsOf(loss) && earliestMsOf(loss) <= latestMsOf(other);
    const { name } = other.instance.registration;
    if (other.kind !== 'heartbeats' || !isTogether || name === loss.instance.registration.name) continue;
    everywhere.add(name);
    if (host !== undefined && hostOf(other) === host) onHost.add(name);
    else isOneHost = false;
  }
  if (!isOneHost && everywhere.size + 1 >= leastServices) return { others: [...everywhere].sort(), host: undefined };
  return onHost.size > 0 ? { others: [...onHost].sort(), host } : undefined;
}

export function silenceSentenceOf({ others, host }: SharedSilence): string {
  const suspect = host
    ? `their host ${host}, or its network`
    : 'the network to the registry, or a sender that they share, such as a gateway';
  return `Instances of ${listOf(others)} fell silent at the same time, so the likely cause is ${suspect}.`;
}

/** A loopback address says nothing about the machine. */
function hostOf({ instance: { registration } }: Loss): string | undefined {
  const hosts = Object.values(registration.interfaces).map((address) => endpointOf(address)?.host);
  return nodeNameOf(registration) ?? hosts.find((host) => host && !/^(localhost$|127\.0\.0\.1$|::1$)/.test(host));
}
