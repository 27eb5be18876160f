import { expect, onTestFinished, test } from 'vitest';
import { Cluster } from '../../harness/cluster.ts';
import { call, registration } from '../../harness/rest.ts';
import { waitFor } from '../../harness/wait-for.ts';

test('fifty drains at three members take exactly three of ten instances, although the leader is killed', async () => {
  const cluster = await Cluster.start();
  onTestFinished(() => cluster.stop());

  /** Repeats a write with its idempotency key at one member after the other, until a member decides it. */
  const decided = (number: number, method: 'POST' | 'PATCH', path: string, body: object) => {
    let member = number;
    const attempt = async () => {
      const headers = { 'idempotency-key': `${method}-${number}` };
      const { status } = await call(cluster.url(member++ % 3), method, path, body, { headers });
      return status < 500 ? status : undefined;
    };
    return waitFor(attempt, { everyMs: 200, what: `a decision on ${path}` });
  };

  const ids = Array.from({ length: 10 }, (_, number) => `billing-${number}`);
  const fields = { metadata: { min_up: 7 }, permanent: true };
  await Promise.all(ids.map((id, at) => decided(at, 'POST', '/v1/services', registration('billing', id, fields))));
  const leader = await cluster.leader();
  const drains = Array.from({ length: 50 }, async (_, number) => {
    const id = ids[number % ids.length];
    return { id, status: await decided(number, 'PATCH', `/v1/services/billing/${id}/maintenance`, { draining: true }) };
  });
  await Promise.race(drains);
  await cluster.kill(leader);

  const results = await Promise.all(drains);
  const drained = [...new Set(results.filter(({ status }) => status === 200).map(({ id }) => id))].sort();
  expect(drained).toHaveLength(3);
  // The repeated drain of an instance succeeds too.
  expect(results).toEqual(results.map(({ id }) => ({ id, status: drained.includes(id) ? 200 : 409 })));
  const read = async () => {
    const { status, body } = await call(cluster.url((leader + 1) % 3), 'GET', '/v1/services/billing');
    return status === 200 ? body : undefined;
  };
  const listed = await waitFor(read, { what: 'the instances' });
  const draining = listed.filter((each: { draining?: boolean }) => each.draining);
  expect(draining.map(({ id }: { id: string }) => id).sort()).toEqual(drained);
});
