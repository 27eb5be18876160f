import { setTimeout } from 'node:timers/promises';
import type { ManifestClient } from '../../src/client/index.ts';
import { hashOf } from '../../src/server/api/access/secrets.ts';
import { maxInvitationSeconds } from '../../src/shared/replicated/validation/node-invitation-request.ts';
import { callAsAdmin } from '../../test/harness/released-level-9.ts';
import { call, registration } from '../../test/harness/rest.ts';
import { longTtl } from './steps.ts';

/**
 * Leaves behind a run whose drain has moved to a successor that has deregistered, a rebooted node that waits for its proof,
 * and the drain and the weight of an expired instance.
 */
export async function writeRuns(url: string, client: ManifestClient, prefix: string): Promise<void> {
  const name = `succeeded-${prefix}`;
  const fields = { interfaces: { REST: 'http://192.0.2.8:80' }, ttl: longTtl };
  const restart = { draining: true, restart: true };
  await client.register(registration(name, 'old', fields));
  await client.setMaintenance({ name, id: 'old', ...restart, run: { id: 'first', due_in: 900 } });
  await client.register(registration(name, 'new', fields));
  await client.setMaintenance({ name, id: 'new', ...restart, run: { id: 'first', step: 'abandon' } });
  await client.setMaintenance({ name, id: 'new', ...restart, run: { id: 'second' } });
  await client.deregister({ name, id: 'new' });

  const node = { name: `rebooted-${prefix}`, address: '192.0.2.9', meta: {}, version: '1.0.0' };
  const hosted = { node, service: null, checks: [], maintenance: null };
  await callAsAdmin(url, 'PUT', 'agent/hosted', { ...hosted, claim: { id: 'first' } });
  await client.setNodeMaintenance({ node: node.name, ...restart, run: { id: 'reboot', hold: 60 } });
  await callAsAdmin(url, 'PUT', 'agent/hosted', { ...hosted, claim: { id: 'second', previous: 'first' } });

  const parked = { name: `parked-${prefix}`, id: 'one' };
  const short = { heartbeat_interval: 1, unhealthy_after: 5, remove_after: 6 };
  await client.register(registration(parked.name, parked.id, { ttl: short }));
  await client.setMaintenance({ ...parked, draining: true, weight: 3, reason: 'wrong prices' });
  while ((await client.getInstances(parked.name)).length > 0) await setTimeout(200);
}

/** Leaves behind three invitations for hosts, and the updated token of a node. Returns the secrets of the invitations. */
export async function writeInvitations(url: string, prefix: string): Promise<Record<string, string>> {
  const invite = async () => {
    const request = { nodes: `${prefix}-*`, write: ['pg'], valid_seconds: maxInvitationSeconds };
    const { id, invitation } = await callAsAdmin(url, 'POST', 'node-invitations', request);
    return { id, secret: invitation.split('.')[1] };
  };
  const [open, usedUp, revoked] = [await invite(), await invite(), await invite()];
  await callAsAdmin(url, 'DELETE', `node-invitations/${revoked.id}`);
  const enrolment = { secret: usedUp.secret, node: `${prefix}-1`, token_hash: hashOf(prefix) };
  const { token_name } = await callAsAdmin(url, 'POST', 'enrolments', enrolment);
  await callAsAdmin(url, 'PATCH', `tokens/${token_name}`, { add_write: ['web'] });
  return { open: open.secret, usedUp: usedUp.secret, revoked: revoked.secret };
}

/** Writes with the token of a node, and leaves behind a claim, a session, a tombstone and a handover of that node. */
export async function writeAsNode(url: string, prefix: string): Promise<void> {
  const name = `owned-${prefix}`;
  const { token } = await callAsAdmin(url, 'POST', 'tokens', { name, node: name, write: [name], write_keys: [name] });
  const write = async (method: Parameters<typeof call>[1], path: string, body?: object): Promise<void> => {
    const response = await call(url, method, `/v1/${path}`, body, { headers: { authorization: `Bearer ${token}` } });
    if (response.status >= 300)
      throw new Error(`${method} ${path} got ${response.status}: ${JSON.stringify(response.body)}`);
  };
  await write('PUT', `locks/${name}/claims/the-claim-of-${name}`, { ttl: 3_600 });
  await write('PUT', 'session/create', { TTL: '1h' });
  await write(
    'POST',
    'services',
    registration(name, 'one', { ttl: longTtl, candidate: true, confirms_handover: true }),
  );
  await write('PATCH', `services/${name}/one/maintenance`, { draining: true, restart: true });
  await write('DELETE', `services/${name}/one`);
}

/** Leaves behind an external node with a check, and a service that has the node's address. */
export async function writeExternalNode(url: string, prefix: string): Promise<void> {
  const name = `external-${prefix}`;
  await callAsAdmin(url, 'PUT', 'catalog/register', {
    Node: name,
    Address: '127.0.0.1',
    NodeMeta: { team: 'data' },
    Service: { Service: name, Port: 19_499 },
    // No test listens on this port.
    Check: { CheckID: 'ping', Definition: { TCP: '127.0.0.1:19499', Interval: '30s' } },
  });
}
