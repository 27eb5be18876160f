/** A wrapper such as `register --keep-alive` sends heartbeats before its program listens, so the proof also tests the port. */

import { connect } from 'node:net';
import { type Endpoint, endpointsOf, endpointText } from '../../model/endpoints.ts';
import type { InstanceRecord } from '../../model/records.ts';

const connectTimeoutMs = 1_000;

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
