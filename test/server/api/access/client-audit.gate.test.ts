import { afterAll, beforeAll, expect, test } from 'vitest';
import type { AuditEntry } from '../../../../src/shared/model/access/audit-service.ts';
import { adminToken, type Secured, startSecured } from '../../security/secured.ts';

let member: Secured;

beforeAll(async () => {
  member = await startSecured();
});

afterAll(() => member.stop());

async function entriesOf(operation: string): Promise<readonly AuditEntry[]> {
  const { entries } = (await member.ask(adminToken, 'GET', '/v1/audit')).body as { entries: AuditEntry[] };
  return entries.filter((entry) => entry.operation === operation).reverse();
}

test('the audit and the former holder name who revoked a lock', async () => {
  const [ops, reader] = [await member.create('ops', { write: ['*'] }), await member.create('reader')];
  const claim = () =>
    member.ask(adminToken, 'PUT', '/v1/locks/report/claims/0123456789abcdef', { environment: 'staging' });
  await claim();
  for (const token of [reader, ops])
    await member.ask(token, 'POST', '/v1/locks/report/revoke', { environment: 'staging' });
  expect((await claim()).body).toMatchObject({ state: 'revoked', revoked_by: 'ops (127.0.0.1)' });
  expect(await entriesOf('revoke-lock')).toMatchObject([
    { identity: 'reader', target: 'report', result: 'refused' },
    { identity: 'ops', address: '127.0.0.1', target: 'report in staging', result: 'done' },
  ]);
});

test('the audit has the folders that were deleted, and no single keys or failed transactions', async () => {
  const [one, other] = [
    await member.create('one', { write_keys: [''] }),
    await member.create('other', { write_keys: [''] }),
  ];
  const transact = (...steps: readonly (readonly [string, string])[]) =>
    member.ask(
      other,
      'PUT',
      '/v1/txn',
      steps.map(([Verb, Key]) => ({ KV: { Verb, Key } })),
    );
  await member.ask(one, 'DELETE', '/v1/kv/single');
  await member.ask(one, 'DELETE', '/v1/kv/config/?recurse');
  expect((await transact(['delete-tree', 'kept/'], ['get', 'missing'])).status).toBe(409);
  await transact(['delete-tree', 'app/'], ['delete-tree', '']);
  await expect
    .poll(() => entriesOf('delete-keys'))
    .toMatchObject([
      { identity: 'one', address: '127.0.0.1', target: 'config/', result: 'done' },
      { identity: 'other', target: 'app/' },
      { identity: 'other', target: '(all keys)' },
    ]);
});
