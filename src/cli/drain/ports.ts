/** A wrapper such as `register --keep-alive` sends heartbeats before its program listens, so the proof also tests the port. */

import { connect } from 'node:net';
import { addressOf } from '../../model/drains/addresses.ts';
import { whyNotCounted } from '../../model/drains/guard.ts';
import { type Endpoint, endpointsOf, endpointText } from '../../model/endpoints.ts';
import type { InstanceRecord } from '../../model/records.ts';

const connectTimeoutMs = 1_000;

const maxComparedPeers = 3;

export type RefusalTest = (endpoint: Endpoint) => Promise<boolean>;

/** Only a refusal says that nothing listens. A timeout or an unknown name may only mean that this machine has no route. */
export const refusesConnections: RefusalTest = ({ host, port }) =>
  new Promise((resolve) => {
    const socket = connect({ host, port, timeout: connectTimeoutMs });
    const end = (error?: NodeJS.ErrnoException): void => {
      socket.destroy();
      resolve(error?.code === 'ECONNREFUSED');
    };
    socket.once('connect', end).once('timeout', end).once('error', end);
  });

/** Returns the main address of an instance if nothing probes the instance, and the address refuses connections. */
export async function refusingAddressOf(record: InstanceRecord, refuses: RefusalTest): Promise<string | null> {
  if (record.source || record.checks?.some(({ type }) => type !== 'ttl')) return null;
  const [endpoint] = endpointsOf(record.interfaces, record.metadata);
  return endpoint && (await refuses(endpoint)) ? endpointText(endpoint) : null;
}

/**
 * Returns the address of an instance if it refuses this machine even while the instance works, as a port for UDP or one behind
 * a firewall does. An instance that is out of use may really be broken, so the ports of its serving peers decide then.
 * @param instances the listed instances of the service, before the drain
 */
export async function untestableAddressOf(
  record: InstanceRecord,
  instances: readonly InstanceRecord[],
  refuses: RefusalTest,
): Promise<string | null> {
  const address = await refusingAddressOf(record, refuses);
  if (address === null) return null;
  const isUp = instances.some(({ id, status }) => id === record.id && status === 'up');
  // A sole instance has no peer to compare with, and none to which a bad release could spread.
  if (isUp && (!record.draining || instances.length === 1)) return address;
  const peers = instances.filter((each) => whyNotCounted(each) === null && addressOf(each) !== address);
  const refusals = await Promise.all(peers.slice(0, maxComparedPeers).map((each) => refusingAddressOf(each, refuses)));
  return refusals.length > 0 && !refusals.includes(null) ? address : null;
}
