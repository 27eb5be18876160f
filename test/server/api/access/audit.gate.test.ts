import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { type IncomingMessage, request } from 'node:http';
import { pino } from 'pino';
import { expect, onTestFinished, test } from 'vitest';
import type { Identity } from '../../../../src/server/api/access/identity.ts';
import { newToken } from '../../../../src/server/api/access/secrets.ts';
import type { OperatorService } from '../../../../src/server/api/api-options.ts';
import { operations } from '../../../../src/server/api/operations.ts';
import type { AuditQuery } from '../../../../src/shared/model/access/audit-service.ts';
import type { AuditNote } from '../../../../src/shared/replicated/access/audit.ts';
import { RegistryError } from '../../../../src/shared/replicated/errors.ts';
import { endpoints, messageFor, methods, pathOf } from '../all-operations.ts';
import { RawClient } from '../grpc/grpc-calls.ts';
import { errorOf, send } from '../http.ts';
import { operatorFor, startGrpc, startInside } from '../servers.ts';
import { bearer } from './member-apis.ts';

const target = { name: 'billing', id: 'node-3' };
const address = '127.0.0.1';

const people: Readonly<Record<string, Partial<Identity>>> = {
  operator: { admin: true },
  reader: {},
  former: { admin: true, expiresAtMs: 1 },
};

async function start(operator: Partial<OperatorService> = {}) {
  const notes: AuditNote[] = [];
  const queries: AuditQuery[] = [];
  const lines: Record<string, unknown>[] = [];
  const settings = {
    operator: { ...operatorFor(['secret']), ...operator },
    logger: pino({ level: 'info' }, { write: (line) => void lines.push(JSON.parse(line)) }),
    trustedProxies: [address],
    issuers: {
      identify: (name: string) =>
        people[name]
          ? Promise.resolve<Identity>({
              kind: 'workload',
              name,
              write: [],
              admin: false,
              expiresAtMs: null,
              ...people[name],
            })
          : null,
    },
    audit: {
      record: async (note: AuditNote) => void notes.push(note),
      async read(query: AuditQuery) {
        queries.push(query);
        return { entries: [] };
      },
    },
  };
  const [rest, grpc] = [await startInside(settings), await startGrpc(settings)];
  const client = new RawClient(grpc.address);
  onTestFinished(async () => {
    client.close();
    await rest.close();
    await grpc.close();
  });
  const ask = (token: string, method: string, path: string, json?: unknown) =>
    send(rest.url, { method, path, json, headers: bearer(token) });
  return { notes, queries, lines, url: rest.url, client, ask };
}

test('every admin operation of REST and gRPC leaves one entry and one log line, for any caller', async () => {
  const { notes, lines, client, ask } = await start();
  const calls = [
    ...endpoints.map((each) => ({
      ...each,
      call: (token: string) => ask(token, each.method, `/v1${pathOf(each, target)}`, each.body?.example),
    })),
    ...methods.map((each) => ({
      ...each,
      call: (token: string) => client.call(each.path.slice(1), messageFor(each.id, target), bearer(token)),
    })),
  ].filter(({ operation }) => ['admin', 'backup'].includes(operation.right));
  for (const { id, operation, call } of calls) {
    for (const token of ['operator', 'reader', 'former', 'wrong']) await call(token);
    const expected = [
      { identity: 'operator', result: expect.stringMatching(/done|failed/) },
      { identity: 'reader', result: 'refused', error: 'forbidden' },
      { identity: 'former', result: 'refused', error: 'unauthorized' },
      { identity: 'unknown token', result: 'refused', error: 'unauthorized' },
    ].map((note) => ({ ...note, address, operation: operation.audit?.name }));
    expect(notes.splice(0), id).toMatchObject(expected);
    expect(
      lines.splice(0).filter(({ msg }) => msg === 'audit'),
      id,
    ).toMatchObject(expected);
  }
});

test('each admin operation has its own name, which the manual lists', () => {
  const page = readFileSync(new URL('../../../../docs/security.md', import.meta.url), 'utf8');
  const names = Object.values(operations).flatMap(({ audit }) => audit?.name ?? []);
  expect(new Set(names).size).toBe(names.length);
  expect(names.filter((name) => !page.includes(`\`${name}\``))).toEqual([]);
});

test('an entry names the target, and the client behind a trusted proxy', async () => {
  const { notes, url, client, ask } = await start();
  await ask('operator', 'POST', '/v1/cluster/invitations', { replaces: 'node-1' });
  await client.call('manifest.v1.Admin/DrainMember', { member: 'node-2', undo: true }, bearer('operator'));
  const headers = { ...bearer('operator'), 'x-forwarded-for': '10.0.0.7' };
  await send(url, { method: 'DELETE', path: '/v1/cluster/members/node-3', headers });
  expect(notes).toEqual([
    {
      operation: 'invite-member',
      target: expect.stringMatching(/^node-4 in place of node-1/),
      identity: 'operator',
      address,
      result: 'done',
    },
    { operation: 'undrain-member', target: 'node-2', identity: 'operator', address, result: 'done' },
    { operation: 'remove-member', target: 'node-3', identity: 'operator', address: '10.0.0.7', result: 'done' },
  ]);
});

test('a failed request is recorded, but not a secret that was sent in place of a name', async () => {
  const { notes, url, ask } = await start({
    removeMember: () => Promise.reject(new RegistryError('not_found', 'No.')),
  });
  for (const rest of ['node-9', newToken(), 'node-3?dry_run=true'])
    await ask('operator', 'DELETE', `/v1/cluster/members/${rest}`);
  const headers = { ...bearer('operator'), 'content-type': 'application/json' };
  await send(url, { method: 'POST', path: '/v1/tokens', headers, body: '{' });
  expect(notes.map(({ result, error, target }) => [result, error, target])).toEqual([
    ['failed', 'not_found', 'node-9'],
    ['failed', 'not_found', undefined],
    ['failed', 'invalid_parameter', undefined],
    ['failed', 'validation_error', undefined],
  ]);
});

test('a backup is recorded before its download ends', async () => {
  async function* endless() {
    while (true) yield Buffer.alloc(64 * 1024);
  }
  const { notes, url } = await start({ backUp: async () => endless() });
  const sent = request(`${url}/v1/snapshot`, { headers: bearer('operator'), agent: false }).end();
  const [response] = (await once(sent, 'response')) as [IncomingMessage];
  expect(notes).toEqual([{ operation: 'backup', identity: 'operator', address, result: 'done' }]);
  response.destroy();
});

test('a request is recorded if its client disconnects before the body', async () => {
  const { notes, url } = await start();
  const headers = { ...bearer('operator'), 'content-type': 'application/json', expect: '100-continue' };
  const sent = request(`${url}/v1/tokens`, { method: 'POST', headers, agent: false }).on('error', () => {});
  await once(sent, 'continue');
  sent.destroy();
  await expect.poll(() => notes).toMatchObject([{ operation: 'create-token', identity: 'operator', result: 'failed' }]);
});

test('the log names an expired token that is rejected', async () => {
  const { lines, ask } = await start();
  await ask('former', 'GET', '/v1/catalog');
  expect(lines).toContainEqual(expect.objectContaining({ msg: 'rejected a request', identity: 'former' }));
});

test('a flood of refusals does not fill the log, and hides no operation that ran', async () => {
  const { notes, lines, ask } = await start();
  for (let count = 0; count < 105; count++) await ask('wrong', 'GET', '/v1/snapshot');
  await ask('operator', 'GET', '/v1/snapshot');
  expect([notes.length, lines.filter(({ msg }) => msg === 'audit').length]).toEqual([106, 101]);
});

test('REST and gRPC pass the same query to the audit, and reject a bad one', async () => {
  const { queries, client, ask } = await start();
  const query = { since: '2026-01-01T12:00:00.000Z', before: 7, limit: 2 };
  await ask('operator', 'GET', `/v1/audit?since=${query.since}&before=7&limit=2`);
  await client.call('manifest.v1.Admin/GetAudit', query, bearer('operator'));
  for (const bad of ['since=yesterday', 'before=x', 'limit=0', 'limit=1001', 'limit=1&limit=2', 'actor=me']) {
    const answer = await ask('operator', 'GET', `/v1/audit?${bad}`);
    expect(errorOf(answer), bad).toEqual({ error: 'invalid_parameter', field: bad.split('=')[0] });
  }
  expect(queries).toEqual([query, query]);
});
