/** Tests the main port of an instance from the machine on which `drain` runs. */

import { connect } from 'node:net';
import { testPort } from '../../shared/probes/open-port.ts';
import { addressOf } from '../../shared/replicated/drains/addresses.ts';
import { whyNotCounted } from '../../shared/replicated/drains/guard.ts';
import { type Endpoint, endpointsOf, endpointText } from '../../shared/replicated/endpoints.ts';
import type { InstanceRecord } from '../../shared/replicated/records.ts';
import { isOfEngine } from './evidence.ts';

const answerTimeoutMs = 3_000;

const maxComparedPeers = 3;

export type PortQuestion = (endpoint: Endpoint) => Promise<boolean>;

/** Whether nothing listens. A timeout or an unknown name may only mean that this machine has no route. */
export const refusesConnections: PortQuestion = async (endpoint) =>
  ['refused', 'dropped'].includes(await testPort(endpoint));

/**
 * Whether a process reacts at a port. The kernel accepts connections even for a process that hangs. But only a process that
 * runs closes its side after the client has closed, so this test works for any protocol, and sends no data.
 */
export const answersConnections: PortQuestion = async ({ host, port }) => {
  if ((await testPort({ host, port })) !== 'open') return false;
  return new Promise((resolve) => {
    const socket = connect({ host, port, timeout: answerTimeoutMs }, () => socket.end());
    const end = (hasAnswered: boolean): void => {
      socket.destroy();
      resolve(hasAnswered);
    };
    socket
      .once('data', () => end(true))
      .once('end', () => end(true))
      .on('error', ({ code }: NodeJS.ErrnoException) => end(code === 'ECONNRESET'))
      .once('timeout', () => setImmediate(end, false));
  });
};

/** Returns the main address of an instance if the answer to the question is yes. A source's addresses are in its own network. */
export async function addressIf(record: InstanceRecord, question: PortQuestion): Promise<string | null> {
  const [endpoint] = record.source ? [] : endpointsOf(record.interfaces, record.metadata);
  return endpoint && (await question(endpoint)) ? endpointText(endpoint) : null;
}

/**
 * Returns the address of an instance if it refuses this machine even while the instance works, as a port for UDP or one behind
 * a firewall does. An instance that is out of use may really be broken, so the ports of its serving peers decide then.
 * @param instances the listed instances of the service, before the drain
 */
export async function untestableAddressOf(
  record: InstanceRecord,
  instances: readonly InstanceRecord[],
  refuses: PortQuestion,
): Promise<string | null> {
  const address = await addressIf(record, refuses);
  if (address === null) return null;
  const isUp = instances.some(({ id, status }) => id === record.id && status === 'up');
  // A sole instance has no peer to compare with, and none to which a bad release could spread.
  if (isUp && (!record.draining || instances.length === 1)) return address;
  const peers = instances.filter((each) => whyNotCounted(each) === null && addressOf(each) !== address);
  // Without a serving peer, nothing shows whether a container uses TCP. Its agent tests a published port that does.
  if (record.checks?.some(isOfEngine) && instances.every((each) => whyNotCounted(each) !== null)) return address;
  const refusals = await Promise.all(peers.slice(0, maxComparedPeers).map((each) => addressIf(each, refuses)));
  return refusals.length > 0 && !refusals.includes(null) ? address : null;
}
