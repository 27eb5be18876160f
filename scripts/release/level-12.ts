import { newHostToken } from '../../src/cli/setup/enrolment.ts';
import type { ManifestClient } from '../../src/client/index.ts';
import { hashOf } from '../../src/server/api/access/secrets.ts';
import { leftOnPurpose } from '../../src/shared/replicated/nodes/departure.ts';
import { callAsAdmin } from '../../test/harness/released-level-9.ts';
import { call, registration } from '../../test/harness/rest.ts';
import { longTtl } from './steps.ts';

/** Registers more instances than fit into one block of columns, so that a block refers to the texts of another. */
export async function writeManyRows(client: ManifestClient): Promise<void> {
  for (let n = 0; n < 130; n++)
    await client.register(registration('rows', `row-${n}`, { ttl: longTtl, metadata: { description: '✓' } }));
}

/** Leaves behind rosters with each of the stored lists, a roster of two lines, and a retired service. */
export async function writeRosters(client: ManifestClient, prefix: string): Promise<void> {
  const nameOf = (kind: string) => `${kind}-${prefix}`;
  const start = (kind: string, id: string, more = {}) =>
    client.register(registration(nameOf(kind), id, { ttl: longTtl, ...more }));
  const crash = (kind: string, id: string) => client.deregister({ name: nameOf(kind), id, reason: 'exit code 7' });

  await start('expected', 'one', { metadata: { environment: 'staging' } });
  await client.expect({ name: nameOf('expected'), environment: 'staging', count: 131 });

  for (const kind of ['looping', 'looping', 'looping', 'retired']) {
    await start(kind, 'one', { metadata: { min_up: 1 } });
    await crash(kind, 'one');
  }
  await client.expect({ name: nameOf('retired'), count: 0 });

  for (const id of ['usual', 'additional', 'crashed']) await start('spare', id);
  await client.expect({ name: nameOf('spare'), count: 1 });
  await crash('spare', 'crashed');
  // No test listens on this port.
  await start('spare', 'starting', { checks: [{ type: 'tcp', target: '127.0.0.1:19499', interval: 600 }] });
}

/**
 * Enrols three hosts. One leaves on purpose, one is removed, and one is removed and replaced by a successor.
 * Returns the secrets of the four tokens.
 */
export async function writeDepartures(url: string, prefix: string): Promise<Record<string, string>> {
  const enrol = async (node: string): Promise<string> => {
    const { invitation } = await callAsAdmin(url, 'POST', 'node-invitations', { nodes: node, write: ['pg'] });
    const token = newHostToken();
    await callAsAdmin(url, 'POST', 'enrolments', { secret: invitation.split('.')[1], node, token_hash: hashOf(token) });
    return token;
  };
  const tokens: Record<string, string> = {};
  for (const fate of ['left', 'removed', 'replaced']) {
    const node = { name: `${fate}-${prefix}`, address: '192.0.2.10', meta: {}, version: '1.0.0' };
    tokens[fate] = await enrol(node.name);
    const asNode = { headers: { authorization: `Bearer ${tokens[fate]}` } };
    const { body } = await call(url, 'PUT', '/v1/agent/hosted', { node, service: null, checks: [] }, asNode);
    const query = fate === 'left' ? `?reason=${encodeURIComponent(leftOnPurpose)}` : '';
    const { status } = await call(url, 'DELETE', `/v1/services/${body.name}/${body.id}${query}`, undefined, asNode);
    if (status >= 300) throw new Error(`The removal of ${JSON.stringify(body)} got ${status}.`);
  }
  return { ...tokens, successor: await enrol(`replaced-${prefix}`) };
}
