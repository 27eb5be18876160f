/** Finds out when the service of `register --keep-alive` can take traffic, if no `--ready-at` and no probed check says so. */

import { setTimeout as delay } from 'node:timers/promises';
import type { Address } from '../../../consensus/transport/address.ts';
import { isLoopback } from '../../../shared/base/loopback.ts';
import { interfaceAddresses } from '../../../shared/base/own-address.ts';
import { endpointsOf } from '../../../shared/replicated/endpoints.ts';
import type { RegistrationBody } from '../../../shared/replicated/records.ts';
import { type ConnectResult, pauseMs, takesDatagrams, tryConnection } from './accepting.ts';

/**
 * A machine may never reach its own public address, as behind NAT, so the wait for such an address has a limit. The limit is
 * longer after a refusal, which usually comes from the port of a service that is still starting.
 */
const limitMs = { failed: 10_000, refused: 60_000 };

export interface ServicePort extends Address {
  /** This field says whether the interface does not show its protocol, as in `statsd=10.0.0.7:8125`. */
  readonly mayBeUdp: boolean;
}

export interface PortProbes {
  ownHosts(): readonly string[];
  connect(address: Address): Promise<ConnectResult>;
  takesDatagrams(address: Address): Promise<boolean>;
  monotonicMs(): number;
  pause(signal: AbortSignal): Promise<void>;
}

const systemProbes: PortProbes = {
  ownHosts() {
    try {
      return interfaceAddresses().map(({ address }) => address);
    } catch {
      // A sandbox can forbid listing the interfaces.
      return ['127.0.0.1'];
    }
  },
  connect: tryConnection,
  takesDatagrams,
  monotonicMs: () => performance.now(),
  pause: (signal) => delay(pauseMs, undefined, { signal }),
};

/** Returns the main address that can have a TCP port, or `undefined` if the service has none. */
export function servicePortOf({ interfaces, metadata }: RegistrationBody): ServicePort | undefined {
  const textOf = (type: string) => `${type}=${interfaces[type]}`;
  const main = endpointsOf(interfaces, metadata).find(({ type }) => !/^udp=|^[^=]*=udp:/i.test(textOf(type)));
  if (!main) return undefined;
  const isTcp = /^(rest|grpc|mcp|tcp|https?)=|^[^=]*=(tcp|https?|wss?):/i.test(textOf(main.type));
  return { host: main.host, port: main.port, mayBeUdp: !isTcp };
}

/**
 * Waits until the port is open, and rejects when `signal` is aborted.
 * @returns false if the address is not one of this machine, and its limit has passed
 */
export async function untilPortOpens(
  service: ServicePort,
  signal: AbortSignal,
  probes = systemProbes,
): Promise<boolean> {
  const { host, port, mayBeUdp } = service;
  const startMs = probes.monotonicMs();
  const isOpenHere = async (each: string) =>
    (await probes.connect({ host: each, port })) === 'accepted' ||
    (mayBeUdp && (await probes.takesDatagrams({ host: each, port })));
  for (; ; await probes.pause(signal)) {
    const ownHosts = probes.ownHosts();
    const isOwn = isLoopback(host) || ownHosts.includes(host);
    // Any other address usually leads to the same port of this machine.
    const isOpen = (await Promise.all((isOwn ? [host] : ownHosts).map(isOpenHere))).includes(true);
    const result = isOpen ? 'accepted' : isOwn ? 'refused' : await probes.connect(service);
    signal.throwIfAborted();
    if (result === 'accepted') return true;
    if (!isOwn && probes.monotonicMs() - startMs >= limitMs[result]) return false;
  }
}
