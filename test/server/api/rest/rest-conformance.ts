import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import type { HistoryPage } from '../../../../src/shared/model/history.ts';
import type { HeartbeatsResult } from '../../../../src/shared/model/results.ts';
import type { InstanceRecord, RegistrationResult } from '../../../../src/shared/replicated/records.ts';
import {
  badRegistrations,
  badRequests,
  brokenStreams,
  registrationWith,
  validRegistration,
} from '../bad-input-cases.ts';
import { FakeRegistry } from '../fake-registry.ts';
import { errorOf, type HttpRequest, send, sendRaw } from '../http.ts';
import { Documented } from './documented.ts';

export interface RestApi {
  readonly url: string;
  /** URL of a registry that describes this API; by default this one. */
  readonly describedAt?: string;
  /** The registry behind the API, if a test can control it. */
  readonly fake?: FakeRegistry;
  close(): Promise<void>;
}

type Start = (settings?: { readonly authToken?: string }) => Promise<RestApi>;

const timestamp = expect.stringMatching(/^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z$/);

/**
 * What every REST API of a registry does.
 * @param skipped titles of tests and groups that do not apply
 */
export function restConformance(where: string, start: Start, skipped: readonly string[] = []): void {
  describe(`REST ${where}`, () => {
    let server: RestApi;
    const fake = () => {
      if (server.fake) return server.fake;
      throw new Error('This test needs a registry that it can control: add its title to `skipped`.');
    };
    let documented: Documented | undefined;
    /** Every answer is to be as the API's description says, whatever else a test expects of it. */
    const ask = async (request: HttpRequest) => {
      documented ??= await Documented.at(server.describedAt ?? server.url);
      const answer = await send(server.url, request);
      documented.check(request, answer);
      return answer;
    };
    const register = (change: Readonly<Record<string, unknown>> = {}) =>
      ask({ method: 'POST', path: '/v1/services', json: registrationWith(change) });
    const registered = async () => (await register()).body as RegistrationResult;
    const instance = '/v1/services/billing/billing-1';

    beforeEach(({ skip, task }) => {
      const titles = [task.name, task.suite?.name];
      skip(
        skipped.some((title) => titles.includes(title)),
        'does not apply',
      );
    });

    describe('answers', () => {
      beforeEach(async () => {
        server = await start();
        return () => server.close();
      });

      test('a new registration with 201, its place and what the contract lists', async () => {
        const { status, headers, body } = await register();
        expect(status).toBe(201);
        expect(headers.location).toBe(instance);
        expect(body).toEqual({
          id: 'billing-1',
          name: 'billing',
          version: '1.0.0',
          status: 'up',
          registered_at: timestamp,
          lease_id: expect.any(Number),
          heartbeat_interval: 10,
          heartbeat_timeout: 30,
          revision: Number(headers['x-manifest-index']),
        });
      });

      test('a registration with a likely mistake with a warning', async () => {
        const { status, body } = await register({ interfaces: { Rest: 'http://10.0.0.7:9000' } });
        const message = 'Interface types are case-sensitive, and clients look for "REST". Rename "Rest".';
        expect([status, body]).toMatchObject([201, { warnings: [{ field: 'interfaces.Rest', message }] }]);
        const metadata = {
          Tags: [],
          depends_on: [],
          dependncies: [],
          zone: 'a',
          metrics_path: '/m',
          regions: 1,
          region: 'b',
        };
        const more = await register({ interfaces: { MCP: 'tcp://10.0.0.7:1' }, metadata });
        expect(more.body).toMatchObject({
          warnings: [
            { field: 'interfaces.MCP', message: expect.stringMatching('connect to tcp://. Register') },
            { field: 'metadata.Tags', message: 'The registry ignores "Tags". Did you mean "tags"?' },
            { field: 'metadata.depends_on', message: expect.stringMatching('mean "dependencies"') },
            { field: 'metadata.dependncies' },
          ],
        });
        expect((await register({ interfaces: { MCP: '10.0.0.7:1' } })).body).toMatchObject({
          warnings: [{ field: 'interfaces.MCP', message: expect.stringMatching('connect to 10.0.0.7:1. Register') }],
        });
      });

      test('a registration again with 200, the same record and a new lease', async () => {
        const { lease_id, registered_at } = await registered();
        const { status, headers, body } = await register({ version: '1.0.1' });
        expect(status).toBe(200);
        expect(headers.location).toBeUndefined();
        expect(body).toMatchObject({ version: '1.0.1', lease_id: lease_id + 1, registered_at });
      });

      test('a registration with a lease that is older than the listed one with 409', async () => {
        const { lease_id } = await registered();
        const current = await register({ lease_id });
        expect(current.status).toBe(200);
        const old = await register({ lease_id });
        const details = { current_lease_id: lease_id + 1 };
        expect([old.status, old.body]).toMatchObject([409, { error: 'lease_mismatch', field: 'lease_id', details }]);
        const invalid = await register({ lease_id: 0 });
        expect([invalid.status, errorOf(invalid)]).toEqual([400, { error: 'validation_error', field: 'lease_id' }]);
        await ask({ method: 'DELETE', path: instance });
        expect((await register({ lease_id })).status).toBe(201);
      });

      test('a registration without id with one made of the name and eight hex digits', async () => {
        const { body } = await register({ id: undefined });
        expect(body).toMatchObject({ id: expect.stringMatching(/^billing-[0-9a-f]{8}$/) });
      });

      test('a registration without /v1, and one as application/vnd.x+json with a charset', async () => {
        const bare = await ask({ method: 'POST', path: '/services', json: validRegistration });
        expect(bare.status).toBe(201);
        const headers = { 'content-type': 'application/vnd.registry+json; charset=utf-8' };
        expect((await ask({ method: 'POST', path: '/services', json: validRegistration, headers })).status).toBe(200);
      });

      test('a record that was read when it is sent back', async () => {
        await register({
          metadata: { tags: ['a'], free: { deep: [1, null, true, 'x', { y: 0.5 }], empty: {}, none: [] } },
        });
        const body = (await ask({ path: instance })).body as InstanceRecord;
        expect((await ask({ method: 'POST', path: '/services', json: body })).status).toBe(200);
        const again = (await ask({ path: instance })).body;
        const [revision, lease_id] = [body.revision + 1, body.lease_id + 1];
        expect(again).toEqual({ ...body, last_heartbeat: timestamp, revision, lease_id });
      });

      test('an update with the changed instance, which keeps its lease', async () => {
        const { body } = await register({ metadata: { tags: ['a'], note: 'x', deep: { kept: 1, gone: 2 } } });
        const { lease_id, revision } = body as { readonly lease_id: number; readonly revision: number };
        const patch = {
          version: '1.1.0',
          interfaces: { MCP: 'http://10.0.0.1/mcp' },
          metadata: { tags: ['b'], note: null, deep: { gone: null } },
        };
        const headers = { 'content-type': 'application/merge-patch+json' };
        const updated = await ask({ method: 'PATCH', path: instance, json: patch, headers });
        expect([updated.status, updated.headers['x-manifest-index']]).toEqual([200, String(revision + 1)]);
        expect(updated.body).toMatchObject({
          version: '1.1.0',
          interfaces: { ...validRegistration.interfaces, ...patch.interfaces },
          lease_id,
          revision: revision + 1,
        });
        expect(updated.body).toHaveProperty('metadata', { tags: ['b'], deep: { kept: 1 } });
        expect((await ask({ path: instance })).body).toEqual(updated.body);
        const refusals: [string, unknown, number, object][] = [
          ['?lease_id=9', { version: '2.0.0' }, 409, { error: 'lease_mismatch', field: 'lease_id' }],
          ['', { version: 'new' }, 422, { error: 'invalid_version', field: 'version' }],
          ['', { ttl: { remove_after: 90 } }, 400, { error: 'validation_error', field: 'ttl' }],
          ['', { metadata: { tags: 'b' } }, 400, { error: 'validation_error', field: 'metadata.tags' }],
        ];
        for (const [query, json, status, error] of refusals) {
          const refused = await ask({ method: 'PATCH', path: instance + query, json });
          expect([refused.status, errorOf(refused)]).toEqual([status, error]);
        }
        // A proxy may drop the body of a DELETE request, and with it the fencing token.
        const fenced = await ask({ method: 'DELETE', path: `${instance}?lease_id=9` });
        expect([fenced.status, errorOf(fenced)]).toEqual([409, { error: 'lease_mismatch', field: 'lease_id' }]);
        const misspelled = await ask({ method: 'DELETE', path: `${instance}?lease=9` });
        expect([misspelled.status, errorOf(misspelled)]).toEqual([400, { error: 'invalid_parameter', field: 'lease' }]);
        await ask({ method: 'DELETE', path: instance });
        expect((await ask({ method: 'PATCH', path: instance, json: patch })).status).toBe(410);
      });

      test('an update with metadata: null by removing all keys', async () => {
        await register({ metadata: { tags: ['a'], note: 'old' } });
        const updated = await ask({ method: 'PATCH', path: instance, json: { metadata: null } });
        expect([updated.status, (updated.body as InstanceRecord).metadata]).toEqual([200, {}]);
      });

      test('an update with a record that was read, including that of a draining instance', async () => {
        await register();
        await ask({ method: 'PATCH', path: `${instance}/maintenance`, json: { draining: true } });
        const { body } = await ask({ path: instance });
        const json = { ...(body as object), version: '1.1.0' };
        const updated = await ask({ method: 'PATCH', path: instance, json });
        expect([updated.status, updated.body]).toMatchObject([200, { version: '1.1.0', draining: true }]);
      });

      test('maintenance with what is set now, and shows it in lists, where draining instances come last', async () => {
        const { revision } = await registered();
        await register({ id: 'billing-2' });
        const path = `${instance}/maintenance`;
        const set = (json: object) => ask({ method: 'PATCH', path, json });
        const facts = { name: 'billing', id: 'billing-1', revision: expect.any(Number) };
        expect((await set({ draining: true })).body).toEqual({ ...facts, draining: true, weight: 100 });
        const drained = await set({ weight: 20 });
        expect(drained.body).toEqual({ ...facts, draining: true, weight: 20 });
        expect(Number(drained.headers['x-manifest-index'])).toBeGreaterThan(revision);
        await register();
        const { body } = await ask({ path: '/v1/services/billing/instances' });
        expect((body as InstanceRecord[]).map(({ id, draining, weight }) => [id, draining, weight])).toEqual([
          ['billing-2', undefined, undefined],
          ['billing-1', true, 20],
        ]);
        await set({ draining: false, weight: 100 });
        const { body: back } = await ask({ path: instance });
        expect([Object.hasOwn(back as object, 'draining'), Object.hasOwn(back as object, 'weight')]).toEqual([
          false,
          false,
        ]);
      });

      test.each([
        [{}, 'Set draining, weight or both'],
        [{ draining: 'yes' }, 'draining must be true or false'],
        [{ weight: 0 }, 'weight must be at least 1. To send no requests to the instance, drain it'],
        [{ weight: 65_536 }, 'weight must be at most 65535'],
        [{ status: 'down' }, 'status'],
      ])('maintenance that sets %j with what is wrong', async (json, message) => {
        await registered();
        const refused = await ask({ method: 'PATCH', path: `${instance}/maintenance`, json });
        expect([refused.status, refused.body]).toEqual([
          400,
          expect.objectContaining({ message: expect.stringContaining(message) }),
        ]);
      });

      test('maintenance of an instance that is not registered with 404', async () => {
        const json = { draining: true };
        expect((await ask({ method: 'PATCH', path: `${instance}/maintenance`, json })).status).toBe(404);
      });

      test('an update that changes nothing with the same revision, because watches receive each new one', async () => {
        const { revision } = await registered();
        const { version, interfaces } = validRegistration;
        const same = await ask({
          method: 'PATCH',
          path: instance,
          json: { version, interfaces, metadata: { no: null } },
        });
        expect([same.status, same.headers['x-manifest-index']]).toEqual([200, String(revision)]);
        expect((await ask({ path: instance })).body).toEqual(same.body);
      });

      test('a heartbeat with 204 and nothing, with and without a body and its type', async () => {
        const { lease_id } = await registered();
        const path = `${instance}/heartbeat`;
        const requests: HttpRequest[] = [
          { method: 'PUT', path },
          { method: 'PUT', path, headers: { 'content-type': 'application/json' } },
          { method: 'PUT', path, headers: { 'content-type': 'application/json', 'content-length': '0' } },
          { method: 'PUT', path, headers: { 'content-length': '0' } },
          {
            method: 'PUT',
            path,
            headers: { 'content-type': 'application/x-www-form-urlencoded', 'content-length': '0' },
          },
          { method: 'PUT', path, json: {} },
          { method: 'PUT', path, json: null },
          { method: 'PUT', path, json: { lease_id } },
          { method: 'PUT', path, json: { name: 'billing', id: 'billing-1', lease_id } },
          { method: 'PUT', path: path.slice(3) },
          { method: 'PUT', path: `${path}/` },
          { method: 'PUT', path: '/heartbeat', json: { name: 'billing', id: 'billing-1' } },
          { method: 'PUT', path: '/v1/heartbeat', json: { name: 'billing', id: 'billing-1', lease_id } },
        ];
        for (const request of requests) {
          const { status, text } = await ask(request);
          expect({ request, status, text }).toEqual({ request, status: 204, text: '' });
        }
      });

      test('a heartbeat that wants to see the result with it', async () => {
        await register();
        for (const prefer of [
          'return=representation',
          'return=representation; note=x, wait=5',
          'respond-async, return=representation',
          'Return="representation"',
        ]) {
          const answer = await ask({ method: 'PUT', path: `${instance}/heartbeat`, headers: { prefer } });
          expect(answer.status).toBe(200);
          expect(answer.headers['preference-applied']).toBe('return=representation');
          expect(answer.body).toEqual({
            status: 'up',
            last_heartbeat: expect.stringMatching(/Z$/),
            lease_renewed: true,
            ttl_remaining: 30,
          });
        }
        for (const prefer of ['return=minimal', 'return=minimal, return=representation', 'x; return=representation']) {
          const answer = await ask({ method: 'PUT', path: `${instance}/heartbeat`, headers: { prefer } });
          expect({ prefer, status: answer.status }).toEqual({ prefer, status: 204 });
        }
      });

      test('a heartbeat of another lease with 409, one after the deregistration with 410 and its time', async () => {
        const { lease_id } = await registered();
        const other = lease_id + 8;
        const mismatch = await ask({ method: 'PUT', path: `${instance}/heartbeat`, json: { lease_id: other } });
        expect(mismatch.status).toBe(409);
        expect(mismatch.body).toMatchObject({
          error: 'lease_mismatch',
          field: 'lease_id',
          value: other,
          details: { current_lease_id: lease_id },
          retryable: false,
        });
        await ask({ method: 'DELETE', path: instance });
        const gone = await ask({ method: 'PUT', path: `${instance}/heartbeat` });
        expect(gone.status).toBe(410);
        const { deregistered_at } = gone.body as { readonly deregistered_at: string };
        expect(deregistered_at).toEqual(timestamp);
        expect(gone.body).toMatchObject({ error: 'service_gone', details: { deregistered_at } });
      });

      test('many heartbeats at once with what was renewed and what was not', async () => {
        const { lease_id } = await registered();
        const instances = [
          { name: 'billing', id: 'billing-1', lease_id },
          { name: 'billing', id: 'nobody' },
          { name: 'billing', id: 'billing-1', lease_id: lease_id + 4 },
          { name: 'Billing', id: 7 },
          null,
        ];
        const { status, body } = await ask({ method: 'POST', path: '/v1/heartbeats', json: { instances } });
        expect(status).toBe(200);
        const { renewed, failed } = body as HeartbeatsResult;
        expect(renewed).toBe(1);
        expect(failed).toHaveLength(4);
        const message = expect.any(String);
        for (const failure of [
          { name: 'billing', id: 'nobody', error: 'service_not_found', message },
          { name: 'billing', id: 'billing-1', error: 'lease_mismatch', message },
          { name: 'Billing', id: '', error: 'validation_error', message },
          { name: '', id: '', error: 'validation_error', message },
        ]) {
          expect(failed).toContainEqual(failure);
        }
        expect((await ask({ method: 'POST', path: '/v1/heartbeats', json: { instances: [] } })).body).toEqual({
          renewed: 0,
          failed: [],
        });
      });

      test('a deregistration with 204, or with the result where it is wanted, and 404 the second time', async () => {
        await register();
        expect(await ask({ method: 'DELETE', path: instance })).toMatchObject({ status: 204, text: '' });
        expect(await ask({ method: 'DELETE', path: instance })).toMatchObject({ status: 404 });
        await register();
        const shown = await ask({ method: 'DELETE', path: instance, headers: { prefer: 'return=representation' } });
        expect(shown.status).toBe(200);
        expect(shown.body).toEqual({ message: expect.any(String), deregistered_at: expect.stringMatching(/Z$/) });
      });

      test('a service with its record when it has one instance, with an array when it has several', async () => {
        await register();
        expect((await ask({ path: '/v1/services/billing' })).body).toMatchObject({ id: 'billing-1', status: 'up' });
        expect((await ask({ path: '/services/billing' })).body).toMatchObject({ id: 'billing-1' });
        const second = await register({ id: 'billing-2' });
        const several = await ask({ path: '/v1/services/billing' });
        expect(several.body).toMatchObject([{ id: 'billing-1' }, { id: 'billing-2' }]);
        expect((await ask({ path: '/v1/services/billing?instance_id=billing-2' })).body).toMatchObject({
          id: 'billing-2',
        });
        const none = await ask({ path: '/v1/services/billing?status=unhealthy' });
        expect([none.status, errorOf(none)]).toEqual([404, { error: 'service_not_found' }]);
        expect(none.headers['x-manifest-index']).toBe(second.headers['x-manifest-index']);
      });

      test('the instances of a service always with an array', async () => {
        expect(await ask({ path: '/v1/services/billing/instances' })).toMatchObject({ status: 200, body: [] });
        await register();
        expect((await ask({ path: '/services/billing/instances' })).body).toMatchObject([{ id: 'billing-1' }]);
      });

      test('one instance with its record', async () => {
        await register({ metadata: { tags: ['core'] }, ttl: { unhealthy_after: 20 } });
        expect((await ask({ path: instance })).body).toEqual({
          ...validRegistration,
          metadata: { tags: ['core'] },
          ttl: { heartbeat_interval: 10, unhealthy_after: 20, remove_after: 60 },
          status: 'up',
          last_heartbeat: timestamp,
          registered_at: timestamp,
          revision: expect.any(Number),
          lease_id: expect.any(Number),
        });
        const other = await ask({ path: '/v1/services/billing/billing-2' });
        expect([other.status, errorOf(other)]).toEqual([404, { error: 'service_not_found' }]);
        expect(other.body).toMatchObject({ message: "No instance 'billing-2' of service 'billing' is registered." });
      });

      test('a list with all that meet every condition', async () => {
        await register({ metadata: { tags: ['a', 'b'], environment: 'staging', dependencies: ['orchestrator'] } });
        await register({ name: 'shipping', id: 's-1', interfaces: { CLI: 'ship' }, metadata: { tags: ['a'] } });
        const idsFor = async (query: string) => {
          const { body } = await ask({ path: `/v1/services${query}` });
          return (body as { id: string }[]).map(({ id }) => id);
        };
        expect(await idsFor('')).toEqual(['billing-1', 's-1']);
        expect(await idsFor('?tag=a')).toEqual(['billing-1', 's-1']);
        expect(await idsFor('?tag=a&tag=b')).toEqual(['billing-1']);
        expect(await idsFor('?environment=staging&status=up')).toEqual(['billing-1']);
        expect(await idsFor('?dependency=orchestrator')).toEqual(['billing-1']);
        expect(await idsFor('?interface=CLI')).toEqual(['s-1']);
        expect(await idsFor('?instance_id=s-1')).toEqual(['s-1']);
        expect(await idsFor('?name=ship')).toEqual(['s-1']);
        expect(await idsFor('?status=down')).toEqual([]);
      });

      test.each(['if-match', 'if-none-match'])('a write with %s with 400, and changes nothing', async (field) => {
        await register();
        const { status, body } = await ask({ method: 'DELETE', path: instance, headers: { [field]: 'W/"1-1"' } });
        expect([status, body]).toMatchObject([400, { error: 'validation_error', field }]);
        expect((await ask({ path: instance })).status).toBe(200);
      });

      test('a long poll with a link to a next page that does not wait again', async () => {
        for (const id of ['a', 'b']) await register({ id });
        const { headers } = await ask({ path: '/v1/services?limit=1&index=0&wait=1s' });
        expect(headers.link).toBe('</v1/services?limit=1&offset=1>; rel="next"');
      });

      test('a page with the number of all and the way to the next', async () => {
        for (const id of ['a', 'b', 'c']) await register({ id, metadata: { tags: ['x'] } });
        const first = await ask({ path: '/v1/services?tag=x&limit=2' });
        expect(first.headers['x-total-count']).toBe('3');
        expect(first.headers.link).toBe('</v1/services?tag=x&limit=2&offset=2>; rel="next"');
        const second = await ask({ path: '/v1/services?tag=x&limit=2&offset=2' });
        expect(second.body).toMatchObject([{ id: 'c' }]);
        expect(second.headers.link).toBeUndefined();
        expect((await ask({ path: '/v1/services?offset=9' })).headers.link).toBeUndefined();
        await register({ id: 'd', interfaces: { 'a?b&c': 'x' } });
        await register({ id: 'e', interfaces: { 'a?b&c': 'x' } });
        const odd = await ask({ path: '/v1/services?limit=1&interface=a?b%26c' });
        expect(odd.headers.link).toBe('</v1/services?limit=1&interface=a%3Fb%26c&offset=1>; rel="next"');
      });

      test('the catalog with the versions and counts of each service, page by page', async () => {
        expect((await ask({ path: '/v1/catalog' })).body).toEqual([]);
        await register();
        const metadata = { tags: ['core'], owner: 'payments', dependencies: ['shipping'] };
        await register({ id: 'billing-2', version: '1.10.0', interfaces: { CLI: 'billing' }, metadata });
        await register({ name: 'shipping' });
        const [billing, shipping] = [
          {
            name: 'billing',
            versions: ['1.10.0', '1.0.0'],
            version_counts: { '1.10.0': 1, '1.0.0': 1 },
            interfaces: ['CLI', 'REST'],
            owners: ['payments'],
            tags: ['core'],
            dependencies: ['shipping'],
            dependents: 0,
          },
          {
            name: 'shipping',
            versions: ['1.0.0'],
            version_counts: { '1.0.0': 1 },
            interfaces: ['REST'],
            owners: [],
            tags: [],
            dependencies: [],
            dependents: 1,
          },
        ].map((each) => {
          const instances = each.versions.length;
          return {
            ...each,
            status: 'up',
            instances,
            instances_up: instances,
            instances_unhealthy: 0,
            instances_unknown: 0,
            instances_draining: 0,
            changed_at: timestamp,
          };
        });
        // Only a member gives verdicts, and their own tests check them.
        const summariesIn = ({ body }: { body: unknown }) =>
          (body as { verdict?: unknown }[]).map(({ verdict: _, ...rest }) => rest);
        const whole = await ask({ path: '/v1/catalog' });
        expect([summariesIn(whole), whole.headers['x-total-count']]).toEqual([[billing, shipping], '2']);
        expect(whole.headers.link).toBeUndefined();
        const first = await ask({ path: '/v1/catalog?limit=1' });
        expect([summariesIn(first), first.headers['x-total-count']]).toEqual([[billing], '2']);
        const [, next = ''] = /^<(.*)>; rel="next"$/.exec(String(first.headers.link)) ?? [];
        expect(summariesIn(await ask({ path: next }))).toEqual([shipping]);
        expect(summariesIn(await ask({ path: '/v1/catalog?name=ship&consistency=stale' }))).toEqual([shipping]);
        expect(summariesIn(await ask({ path: '/v1/catalog?service=billing&service=x' }))).toEqual([billing]);
        for (const filter of ['tag=core', 'owner=payments', 'interface=CLI', 'status=up&limit=10000&tag=core']) {
          expect(summariesIn(await ask({ path: `/v1/catalog?${filter}` }))).toEqual([billing]);
        }
        for (const filter of ['status=unhealthy', 'environment=staging', 'version=9.9.9', 'region=nowhere']) {
          expect(summariesIn(await ask({ path: `/v1/catalog?${filter}` }))).toEqual([]);
        }
        const known = { 'if-none-match': whole.headers.etag ?? '' };
        expect((await ask({ path: '/v1/catalog', headers: known })).status).toBe(304);
        const refused = await ask({ path: '/v1/catalog?dependency=ledger' });
        expect([refused.status, errorOf(refused)]).toEqual([400, { error: 'invalid_parameter', field: 'dependency' }]);
        const range = await ask({ path: '/v1/catalog?version=1.x' });
        expect([range.status, errorOf(range).field]).toEqual([400, 'version']);
      });

      test('the overview with what is registered, and the services that need attention', async () => {
        await register({ metadata: { dependencies: ['ledger'] } });
        const { body, headers } = await ask({ path: '/v1/overview' });
        const missing = { service: 'ledger', kind: 'missing', instances: 0, dependents: ['billing'] };
        expect(body).toMatchObject({
          at: timestamp,
          services: 1,
          services_missing: 1,
          instances: 1,
          instances_up: 1,
          problems: [missing],
          problems_total: 1,
        });
        const known = { 'if-none-match': headers.etag ?? '' };
        expect((await ask({ path: '/v1/overview?consistency=stale', headers: known })).status).toBe(304);
        await register({ name: 'ledger' });
        const later = await ask({ path: `/v1/overview?index=${headers['x-manifest-index']}&wait=1m`, headers: known });
        expect([later.status, later.body]).toMatchObject([200, { instances: 2, problems: [], problems_total: 0 }]);
      });

      test('past changes, latest first, with the values before', async () => {
        await register({ metadata: { tags: ['core'] } });
        await register({ id: 'billing-2' });
        await ask({ method: 'PATCH', path: instance, json: { version: '1.1.0' } });
        await ask({ method: 'PATCH', path: '/v1/services/billing/billing-2', json: { version: '1.1.0' } });
        const last = await ask({ method: 'DELETE', path: instance, headers: { prefer: 'return=representation' } });
        expect(last.status).toBe(200);
        const historyOf = async (query: string) => (await ask({ path: `/v1/history${query}` })).body as HistoryPage;
        const whole = await historyOf('');
        const [removed, updated, , registered] = whole.changes;
        expect(whole).toMatchObject({
          total: 5,
          failures: 0,
          next: null,
          begins_at: timestamp,
          searched_back_to: timestamp,
        });
        expect(whole.intervals.reduce((sum, { changes }) => sum + changes, 0)).toBe(5);
        expect(removed).toMatchObject({ type: 'deregistered', record: { status: 'down' }, before: { status: 'up' } });
        expect(updated).toEqual({
          type: 'updated',
          revision: (removed?.revision ?? 0) - 1,
          at: timestamp,
          record: expect.objectContaining({ id: 'billing-2', version: '1.1.0', changed: ['version'] }),
          before: { version: '1.0.0' },
          count: 1,
          instances: 1,
          service_instances: 2,
          actor: '127.0.0.1',
          first_revision: updated?.revision,
          first_at: updated?.at,
        });
        expect(registered).toMatchObject({ type: 'registered', before: null });
        const at = updated?.at ?? '';
        expect((await historyOf(`?since=${at}`)).changes).toEqual(whole.changes.filter((each) => each.at >= at));
        expect((await historyOf(`?until=${at}`)).changes).toEqual(whole.changes.filter((each) => each.at < at));
        expect(registered?.record).not.toHaveProperty('changed');
        expect((await historyOf('?grouped=true')).changes.map(({ type, count }) => [type, count])).toEqual([
          ['deregistered', 1],
          ['updated', 2],
          ['registered', 2],
        ]);
        const first = await historyOf('?limit=3');
        const second = await historyOf(`?limit=3&before=${first.next}`);
        expect([...first.changes, ...second.changes]).toEqual(whole.changes);
        expect(second.next).toBeNull();
        expect((await historyOf('?tag=core')).total).toBe(3);
        expect((await historyOf('?type=registered&type=deregistered&service=billing')).total).toBe(3);
        const { headers } = await ask({ path: '/v1/history?type=expired' });
        const known = { 'if-none-match': headers.etag ?? '' };
        expect((await ask({ path: '/v1/history?type=expired&consistency=stale', headers: known })).status).toBe(304);
        await register({ id: 'billing-3' });
        const later = { path: `/v1/history?type=registered&limit=1&index=${headers['x-manifest-index']}&wait=1m` };
        expect((await ask(later)).body).toMatchObject({ total: 3, changes: [{ record: { id: 'billing-3' } }] });
        const refusals = { type: 'gone', before: '-1', grouped: 'yes', limit: '0', offset: '1' };
        for (const [field, value] of Object.entries(refusals)) {
          const refused = await ask({ path: `/v1/history?${field}=${value}` });
          expect([refused.status, errorOf(refused)]).toEqual([400, { error: 'invalid_parameter', field }]);
        }
      });

      test('a search with services, tags, owners and instances that contain the text', async () => {
        await register({ metadata: { tags: ['money'], owner: 'Payments' } });
        await register({ name: 'payroll', id: 'p-1', interfaces: { REST: 'http://pay.local:80' } });
        const hitsFor = async (query: string) => (await ask({ path: `/v1/search?q=${query}` })).body;
        const status = 'up';
        expect(await hitsFor('PAY')).toEqual([
          { kind: 'service', service: 'payroll', match: 'payroll', status },
          { kind: 'owner', match: 'Payments', services: 1 },
          { kind: 'instance', service: 'payroll', instance: 'p-1', match: 'http://pay.local:80', status },
        ]);
        expect(await hitsFor('money')).toEqual([{ kind: 'tag', match: 'money', services: 1 }]);
        expect(await hitsFor('1.0.0&limit=1')).toEqual([
          { kind: 'instance', service: 'billing', instance: 'billing-1', match: '1.0.0', status },
        ]);
        expect(await hitsFor('nothing')).toEqual([]);
        await register({ metadata: { dependencies: ['absent'] } });
        expect(await hitsFor('absent')).toEqual([{ kind: 'service', service: 'absent', match: 'absent' }]);
        for (const [query, field] of [
          ['', 'q'],
          ['?q=%20', 'q'],
          ['?q=a&limit=101', 'limit'],
          ['?q=a&tag=b', 'tag'],
        ]) {
          const refused = await ask({ path: `/v1/search${query}` });
          expect([refused.status, errorOf(refused)]).toEqual([400, { error: 'invalid_parameter', field }]);
        }
      });

      test('a read with how fresh it is', async () => {
        await register();
        const { headers } = await ask({ path: '/v1/services' });
        expect(headers).toMatchObject({
          'x-manifest-index': '1',
          'x-manifest-leader': 'node-1',
          'cache-control': 'no-cache',
        });
        expect(headers['x-manifest-staleness-ms']).toBeUndefined();
        const stale = await ask({ path: `${instance}?consistency=stale` });
        expect(stale.headers['x-manifest-staleness-ms']).toBe('7');
        expect(fake().seen.at(-1)).toMatchObject({ consistency: 'stale' });
      });

      test('a question asked before with 304 until something changes', async () => {
        await register();
        for (const path of ['/v1/services', '/v1/services/billing', '/v1/services/billing/instances', instance]) {
          const { headers } = await ask({ path });
          const etag = headers.etag ?? '';
          expect(etag).toMatch(/^W\/".+"$/);
          for (const known of [etag, etag.slice(2), `"other", ${etag}`, '*']) {
            const again = await ask({ path, headers: { 'if-none-match': known } });
            expect([again.status, again.text, again.headers.etag]).toEqual([304, '', etag]);
            expect(again.headers['x-manifest-index']).toBe('1');
          }
          expect((await ask({ path, headers: { 'if-none-match': '"other"' } })).status).toBe(200);
        }
        const before = (await ask({ path: '/v1/services' })).headers.etag ?? '';
        const asked = () => ask({ path: '/v1/services', headers: { 'if-none-match': before } });
        await ask({ method: 'PUT', path: `${instance}/heartbeat` });
        expect((await asked()).status).toBe(304);
        fake().turn('unhealthy');
        const turned = await asked();
        expect([turned.status, turned.body]).toMatchObject([200, [{ status: 'unhealthy' }]]);
        expect(turned.headers.etag).not.toBe(before);
      });

      test('the same tag for the same question in another order, another for another question', async () => {
        await register();
        const tagOf = async (path: string) => (await ask({ path })).headers.etag;
        const tag = await tagOf('/v1/services?status=up&tag=a&tag=b');
        expect(await tagOf('/services?tag=b&status=up&tag=a&consistency=stale')).toBe(tag);
        expect(await tagOf('/v1/services?status=up&tag=a')).not.toBe(tag);
        expect(await tagOf('/v1/services/billing/instances')).not.toBe(await tagOf('/v1/services/billing'));
      });

      test('with the fields that were asked for, and whose they are', async () => {
        await register({ metadata: { tags: ['a'] } });
        const picked = { name: 'billing', id: 'billing-1', version: '1.0.0', status: 'up' };
        const fields = 'fields=status,version';
        for (const path of ['/v1/services/billing', instance]) {
          expect((await ask({ path: `${path}?${fields}` })).body).toEqual(picked);
        }
        for (const path of ['/v1/services', '/v1/services/billing/instances']) {
          expect((await ask({ path: `${path}?${fields}&consistency=stale` })).body).toEqual([picked]);
        }
        expect((await ask({ path: `${instance}?fields=version,%20status,version` })).text).toBe(JSON.stringify(picked));
        const tags = new Map<string, string | undefined>();
        for (const query of ['', '?fields=status', '?fields=status,version', '?fields=version,status,name']) {
          for (const path of ['/v1/services', '/v1/services/billing', '/v1/services/billing/instances', instance]) {
            tags.set(path + query, (await ask({ path: path + query })).headers.etag);
          }
        }
        // Two questions that differ in their order only are one; any others are two.
        expect(new Set(tags.values()).size).toBe(12);
        const whole = tags.get(instance) ?? '';
        const known = await ask({ path: `${instance}?fields=status`, headers: { 'if-none-match': whole } });
        expect(known.status).toBe(200);
        await register({ id: 'billing-2' });
        const { headers } = await ask({ path: '/v1/services?fields=status&limit=1' });
        expect(headers.link).toBe('</v1/services?fields=status&limit=1&offset=1>; rel="next"');
      });

      test('HEAD as GET, without the body', async () => {
        await register();
        const get = await ask({ path: instance });
        const head = await ask({ method: 'HEAD', path: instance });
        expect(head).toMatchObject({ status: 200, text: '' });
        expect(head.headers.etag).toBe(get.headers.etag);
        expect(head.headers['content-length']).toBe(get.headers['content-length']);
        expect(await ask({ method: 'HEAD', path: '/v1/services/nobody' })).toMatchObject({ status: 404, text: '' });
      });

      test('health with 200, or with 503 and the reason', async () => {
        await register();
        const healthy = await ask({ path: '/v1/health' });
        expect(healthy.status).toBe(200);
        expect(healthy.body).toEqual({
          status: 'healthy',
          version: '0.1.0',
          uptime_seconds: 5,
          services_registered: 1,
          services_healthy: 1,
          services_unhealthy: 0,
          services_unknown: 0,
          storage_backend: 'memory',
          storage_healthy: true,
          node: 'node-1',
          leader: 'node-1',
          term: 3,
        });
        fake().healthReason = 'no leader';
        const unhealthy = await ask({ path: '/v1/health' });
        expect(unhealthy.status).toBe(503);
        expect(unhealthy.headers['retry-after']).toBe('1');
        expect(unhealthy.body).toMatchObject({ status: 'unhealthy', reason: 'no leader', leader: null });
      });

      test('whether it is alive and ready, in words or JSON, with and without /v1', async () => {
        expect(await ask({ path: '/livez' })).toMatchObject({ status: 200, text: 'alive\n' });
        expect(await ask({ path: '/v1/readyz' })).toMatchObject({ status: 200, text: 'ready\n' });
        fake().healthReason = 'no leader';
        expect(await ask({ path: '/v1/livez' })).toMatchObject({ status: 200 });
        expect(await ask({ path: '/readyz' })).toMatchObject({ status: 503, text: 'not ready: no leader\n' });
        const json = await ask({ path: '/readyz', headers: { accept: 'application/json' } });
        expect(json).toMatchObject({ status: 503, body: { status: 'not ready', reason: 'no leader' } });
      });

      test('the cluster, with the hash where it is wanted', async () => {
        expect((await ask({ path: '/v1/cluster' })).body).toEqual(await new FakeRegistry().status());
        expect((await ask({ path: '/v1/cluster?hash=true' })).body).toMatchObject({ state: { hash: 'abc' } });
        expect((await ask({ path: '/v1/cluster?hash=false' })).body).toMatchObject({ state: { hash: null } });
      });

      test('the clients that watch a service', async () => {
        const { body, headers } = await ask({ path: '/v1/services/billing/watchers' });
        expect([body, headers['cache-control']]).toEqual([await new FakeRegistry().watchers('billing'), 'no-store']);
        expect((await ask({ path: '/v1/services/UP/watchers' })).status).toBe(400);
      });

      test('the load of the members over time', async () => {
        expect((await ask({ path: '/v1/cluster/figures' })).body).toEqual(await new FakeRegistry().figures());
      });

      test('metrics with the numbers of services, requests and heartbeats', async () => {
        await register();
        await ask({ method: 'PUT', path: `${instance}/heartbeat` });
        await ask({ method: 'PUT', path: '/v1/services/billing/nobody/heartbeat' });
        await ask({ path: '/v1/some/unknown/path' });
        const { status, headers, text } = await ask({ path: '/v1/metrics' });
        expect([status, headers['content-type']]).toEqual([200, 'text/plain; version=0.0.4; charset=utf-8']);
        const lines = text.split('\n');
        expect(lines).toContain('manifest_services_total{status="up"} 1');
        expect(lines).toContain('manifest_services_total{status="unhealthy"} 0');
        expect(lines).toContain('manifest_heartbeat_success_rate 0.5');
        expect(lines).toContain('manifest_http_requests_total{endpoint="/v1/services",method="POST",status="201"} 1');
        expect(lines).toContain('manifest_http_requests_total{endpoint="unmatched",method="GET",status="404"} 1');
        expect(text).toMatch(/^manifest_http_request_duration_seconds_count\{.*endpoint="\/v1\/services".*\} 1$/m);
      });

      test('with the revision and the leader, and an error without a state with revision 0', async () => {
        const { revision } = await registered();
        const leader = (await ask({ path: instance })).headers['x-manifest-leader'];
        expect(leader).toEqual(expect.any(String));
        const heartbeat = { method: 'PUT', path: `${instance}/heartbeat` };
        const answers: [HttpRequest, number, unknown][] = [
          [heartbeat, 204, revision],
          [{ path: '/v1/health' }, 200, revision],
          [{ ...heartbeat, json: { lease_id: 1e9 } }, 409, 0],
          [{ path: '/v1/nothing' }, 404, 0],
        ];
        for (const [request, expected, index] of answers) {
          const { status, headers } = await ask(request);
          expect([status, headers['x-manifest-index'], headers['x-manifest-leader']]).toEqual([
            expected,
            String(index),
            leader,
          ]);
        }
      });

      test('with the request id that it was given, or with one of its own', async () => {
        const given = await ask({ path: '/v1/services/UP', headers: { 'x-request-id': 'trace-1.a:b' } });
        expect(given.headers['x-request-id']).toBe('trace-1.a:b');
        expect(given.body).toMatchObject({ request_id: 'trace-1.a:b' });
        await ask({ path: '/v1/services', headers: { 'x-request-id': 'trace-2' } });
        expect(fake().seen.at(-1)).toMatchObject({ requestId: 'trace-2' });
        for (const bad of ['a b', 'x'.repeat(129), '"}{', 'ä']) {
          const made = await ask({ path: '/livez', headers: { 'x-request-id': Buffer.from(bad).toString('latin1') } });
          expect(made.headers['x-request-id']).toMatch(/^[0-9a-f-]{36}$/);
        }
      });

      test('a missing dependency with 422 and which', async () => {
        const { status, body } = await register({ metadata: { dependencies: ['missing-one'] } });
        expect(status).toBe(422);
        const missing_dependencies = ['missing-one'];
        expect(body).toMatchObject({
          error: 'dependency_not_found',
          missing_dependencies,
          details: { missing_dependencies },
        });
      });

      test('an error of the inside with 500 and nothing of the inside', async () => {
        fake().failure = new Error('secret path /var/lib');
        const { status, body, text } = await ask({ path: '/v1/services' });
        expect(status).toBe(500);
        expect(body).toMatchObject({ error: 'internal_error', retryable: true });
        expect(text).not.toContain('secret');
      });
    });

    describe('refuses a registration with', () => {
      beforeAll(async () => {
        server = await start();
        return () => server.close();
      });

      test.each(badRegistrations)('$title', async ({ change, code, field }) => {
        const answer = await register(change);
        expect(errorOf(answer)).toEqual({ error: code, field });
        expect(answer.status).toBe(code === 'invalid_version' ? 422 : code === 'payload_too_large' ? 413 : 400);
        expect(answer.body).toMatchObject({
          message: expect.any(String),
          request_id: expect.any(String),
          retryable: false,
        });
        expect((await ask({ path: '/v1/services' })).status).toBe(200);
      });
    });

    describe('refuses', () => {
      beforeAll(async () => {
        server = await start();
        await register();
        return () => server.close();
      });

      const goesOn = async () => expect((await ask({ path: '/v1/services' })).status).toBe(200);

      test.each(badRequests)('$title', async ({ title: _, status, code, field, ...request }) => {
        const answer = await ask(request);
        expect({ status: answer.status, ...errorOf(answer) }).toEqual({
          status,
          error: code,
          ...(field === undefined ? {} : { field }),
        });
        if (status === 405) expect(answer.headers.allow).toBeTruthy();
        await goesOn();
      });

      describe('with the words of a member', () => {
        test.each([
          ['GET', '/cluster', 'No such path. Use /v1/cluster.'],
          ['GET', '/v1/nothing', 'No such path. See /docs for the API reference.'],
          ['POST', '/v1/catalog', 'This path does not support POST. Use GET or HEAD.'],
          [
            'PUT',
            '/v1/services/billing/heartbeat',
            'This path does not support PUT. A heartbeat needs the id of the instance: /v1/services/{name}/{id}/heartbeat.',
          ],
        ])('%s %s with advice', async (method, path, message) => {
          expect((await ask({ method, path })).body).toMatchObject({ message });
        });
      });

      describe('broken HTTP', () => {
        test.each(brokenStreams)('$title on the wire', async ({ bytes, status, code, field }) => {
          const [head = '', body = ''] = (await sendRaw(server.url, bytes)).split('\r\n\r\n');
          expect(head).toMatch(new RegExp(`^HTTP/1.1 ${status} `));
          expect(JSON.parse(body)).toMatchObject({
            error: code,
            message: expect.stringMatching(/\.$/),
            request_id: expect.any(String),
            retryable: false,
            ...(field === undefined ? {} : { field }),
          });
          expect(/^allow: /im.test(head)).toBe(status === 405);
          await goesOn();
        });
      });

      test('nothing for absurd headers that are allowed', async () => {
        const headers = {
          prefer: ';;,=,return=',
          'if-none-match': ',,W/,"',
          authorization: 'Basic ????',
          accept: 'x'.repeat(5_000),
          'x-request-id': '',
        };
        expect((await ask({ path: '/v1/services', headers })).status).toBe(200);
      });

      test('no part of what it refused: only the one instance is listed', async () => {
        const { body } = await ask({ path: '/v1/services' });
        expect(body).toMatchObject([{ name: 'billing', id: 'billing-1' }]);
      });

      afterAll(() => expect((Object.prototype as Record<string, unknown>).polluted).toBeUndefined());
    });
  });
}
