import { rmSync } from 'node:fs';
import { afterEach, expect, test } from 'vitest';
import { ManifestClient as GrpcClient } from '../../../src/client/grpc/index.ts';
import { ManifestClient as RestClient } from '../../../src/client/index.ts';
import { Cluster } from '../../harness/cluster.ts';
import { Link } from '../../harness/link.ts';
import { call, registration } from '../../harness/rest.ts';
import { waitFor } from '../../harness/wait-for.ts';

const undo: (() => unknown)[] = [];
afterEach(async () => {
  for (const each of undo.splice(0).toReversed()) await each();
});

test('clients of a registry that lost its data keep the instances of each service until it registers again', async () => {
  const cluster = await Cluster.start({ nodes: 1 });
  undo.push(() => cluster.stop());
  const [member] = cluster.members;
  if (!member) throw new Error('There is no member.');
  const url = cluster.url(0);
  const register = async (id: string, name = 'pay') =>
    (await call(url, 'POST', '/v1/services', registration(name, id))).body;
  const links = await Promise.all([member.rest, member.grpc].map((port) => Link.open(port, Math.random)));
  undo.push(() => Promise.all(links.map((link) => link.close())));
  const [rest, grpc] = links.map(({ port }) => `127.0.0.1:${port}`);
  const clients = [new RestClient(`http://${rest}`, { discover: false }), new GrpcClient(grpc, { discover: false })];
  undo.push(() => clients.forEach((client) => void client.close()));
  const views = clients.map((client) => client.follow({ services: ['pay', 'ship'] }));
  const viewsShow = (ids: string) => {
    const shown = () =>
      views.map((view) =>
        view
          .all()
          .map(({ id }) => id)
          .join(' '),
      );
    return waitFor(() => shown().every((each) => each === ids) || undefined, { what: `views of ${ids}` });
  };

  await register('old-1');
  const old = await register('old-2');
  await register('ship-1', 'ship');
  await viewsShow('old-1 old-2 ship-1');
  const { headers } = await call(url, 'GET', '/v1/services/pay');

  // The clients are cut off until the new registry has had more changes than the old one.
  for (const link of links) link.set({ kind: 'refusing' });
  await cluster.kill(0);
  rmSync(member.dataDirectory, { recursive: true });
  cluster.startMember(0);
  await cluster.ready();
  const anew = [];
  for (let i = 1; i <= 9; i++) anew.push(await register(`new-${i}`));
  for (const link of links) link.set({ kind: 'open' });
  const ids = anew.map(({ id }) => id).join(' ');
  await viewsShow(`${ids} ship-1`);
  await register('ship-2', 'ship');
  await viewsShow(`${ids} ship-2`);

  const again = await call(url, 'GET', '/v1/services/pay', undefined, {
    headers: { 'if-none-match': String(headers.etag) },
  });
  expect(again.status).toBe(200);
  const index = headers['x-manifest-index'];
  const polled = await call(url, 'GET', `/v1/services/pay?index=${index}&wait=5m`, undefined, { timeoutMs: 60_000 });
  expect(polled.body).toHaveLength(9);
  expect(anew[0].lease_id).toBeGreaterThan(old.lease_id);
});
