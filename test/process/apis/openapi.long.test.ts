import { afterEach, expect, test } from 'vitest';
import { adminTokenOf } from '../../../src/server/api/access/secrets.ts';
import { hostedPath } from '../../../src/shared/model/nodes/hosted.ts';
import { type Cluster, clusterSecret, startCluster } from '../../harness/cluster.ts';
import { openEvents } from '../../harness/event-source.ts';
import { registration } from '../../harness/rest.ts';
import { waitFor } from '../../harness/wait-for.ts';
import { type HttpAnswer, type HttpRequest, send } from '../../server/api/http.ts';
import { Documented } from '../../server/api/rest/documented.ts';

let cluster: Cluster | undefined;
const end = new AbortController();
afterEach(async () => {
  end.abort();
  await cluster?.stop();
});

// biome-ignore lint/complexity/noExcessiveCognitiveComplexity: This function is older than the limit.
test('real members respond as their description specifies: on success, on errors, and without a majority', async () => {
  cluster = await startCluster({
    hasDefaultTimers: true,
    nodes: 3,
    env: {
      MANIFEST_VALIDATE_DEPENDENCIES: 'true',
      MANIFEST_LEADER_WAIT_MS: '300',
      MANIFEST_REQUEST_TIMEOUT_MS: '2000',
    },
  });
  const [url = '', other = ''] = cluster.urls;
  const documented = await Documented.at(url);
  expect((await Documented.at(other)).document).toEqual(documented.document);
  const ask = async (request: HttpRequest, at = url): Promise<HttpAnswer> => {
    const answer = await send(at, request);
    documented.check(request, answer);
    return answer;
  };

  const watched = await openEvents(`${other}/v1/watch?initial=true`, end.signal);
  const events = new Set<string>();
  const watching = (async () => {
    for await (const { event, data } of watched.events) {
      events.add(event);
      expect([event, documented.eventProblem('watch', event, data)]).toEqual([event, null]);
    }
  })().catch((error: unknown) => {
    if (!end.signal.aborted) throw error;
  });

  const admin = { authorization: `Bearer ${adminTokenOf(clusterSecret)}` };
  const again: HttpRequest[] = [];
  let invitation = '';
  let forHosts = { id: '', invitation: '' };
  // Only a lock with a holder can be revoked.
  await ask({ method: 'PUT', path: '/v1/locks/nightly-report/claims/the-first-holder', json: { ttl: 600 } });
  // Only a node that a host agent has registered can be drained.
  const node = { name: 'db-1', address: '10.0.0.7', meta: {}, version: '1.0.0' };
  await send(url, { method: 'PUT', path: hostedPath, json: { node, service: null, checks: [], maintenance: null } });
  const source = '/v1/sources/prod-a';
  const opening = documented.examples().find(({ method, path }) => method === 'PUT' && path.includes('/sources/'));
  for (const request of documented.examples()) {
    // A change needs the real lease of its source, and only a source without a holder can be deleted.
    const opened = request.path.includes('/sources/') && (await ask({ ...opening, path: source }));
    const lease_id = opened && JSON.parse(opened.text).lease_id;
    const ofSource = opened && request.method === 'POST' && { json: { ...Object(request.json), lease_id } };
    if (opened && request.method === 'DELETE')
      await ask({ method: 'POST', path: `${source}/changes`, json: { lease_id, close: true } });
    if (request.method === 'DELETE') await ask({ method: 'POST', path: '/v1/services', json: billing });
    const writeTo = request.path.endsWith('/drained/node-3') ? cluster.url(2) : url;
    // Only the id of a real invitation can be revoked.
    const path = request.path
      .replace(/(?<=\/invitations\/).+/, () => invitation)
      .replace(/(?<=\/node-invitations\/)[^/]+/, () => forHosts.id)
      .replace(/\/nodes\/db-1$/, '/nodes/db-2');
    // The node db-1 is alive, so db-2 is the host that enrols and is removed.
    const secret = forHosts.invitation.split('.')[1];
    const ofHost = path.endsWith('/enrolments') && { json: { ...Object(request.json), secret, node: 'db-2' } };
    const answer = await ask(
      { ...request, ...ofSource, ...ofHost, path, headers: admin },
      request.method === 'GET' ? other : writeTo,
    );
    const { status } = answer;
    if (request.method === 'POST' && path.endsWith('/invitations')) invitation = JSON.parse(answer.text).id;
    if (request.method === 'POST' && path.endsWith('/node-invitations')) forHosts = JSON.parse(answer.text);
    expect([request.method, request.path, status < 300], answer.text).toEqual([request.method, request.path, true]);
    if (request.method === 'GET') again.push(request);
  }
  await ask({ method: 'POST', path: '/v1/services', json: billing });
  for (const { path } of again) {
    const stale = `${path}${path.includes('?') ? '&' : '?'}consistency=stale`;
    const answer = await ask({ path: stale }, other);
    const tag = answer.headers.etag;
    if (tag) await ask({ path: stale, headers: { 'if-none-match': tag } }, other);
  }

  const beat = '/v1/services/billing/billing-1/heartbeat';
  const refused: readonly (readonly [HttpRequest, number])[] = [
    [{ method: 'POST', path: '/v1/services', json: { ...billing, version: 'one' } }, 422],
    [{ method: 'POST', path: '/v1/services', json: { ...billing, metadata: { dependencies: ['nobody'] } } }, 422],
    [{ method: 'POST', path: '/v1/services', json: { ...billing, interfaces: {} } }, 400],
    [{ method: 'POST', path: '/v1/services', json: { ...billing, metadata: { text: 'x'.repeat(11_000) } } }, 413],
    [{ method: 'PUT', path: beat, json: { lease_id: 999_999 } }, 409],
    [{ method: 'DELETE', path: '/v1/services/billing/billing-1', json: { lease_id: 999_999 } }, 409],
    [{ method: 'PUT', path: '/v1/services/billing/nobody/heartbeat' }, 404],
    [{ path: '/v1/services/nobody' }, 404],
    [{ path: '/v1/services/nobody/dependents' }, 404],
    [{ path: '/v1/services?limit=0' }, 400],
    [{ method: 'DELETE', path: '/v1/services/billing/billing-1', headers: { prefer: 'return=representation' } }, 200],
    [{ method: 'PUT', path: beat }, 410],
    [{ path: '/v1/cluster?hash=true' }, 200],
  ];
  for (const [request, status] of refused) expect([request, (await ask(request)).status]).toEqual([request, status]);
  await ask({ method: 'POST', path: '/v1/services', json: billing });
  await waitFor(() => ['registered', 'updated', 'deregistered'].every((event) => events.has(event)) || undefined, {
    timeoutMs: 10_000,
    what: `the events, of which there were ${[...events]}`,
  });

  end.abort();
  await watching;

  await cluster.kill(1);
  await waitFor(async () => (await send(url, { path: '/v1/health' })).status === 503 || undefined, {
    timeoutMs: 30_000,
    what: 'the majority to be lost',
  });
  for (const example of documented.examples()) {
    // The example has removed node-3.
    const request = { ...example, path: example.path.replace('node-3', 'node-2') };
    const { status } = await ask({ ...request, headers: admin });
    const isOwn = /\/(livez|whoami|cluster|figures|watchers|metrics|metrics\/services|docs|openapi\.json)$/.test(
      request.path,
    );
    // Each member keeps its own invitations, so it lists and revokes them without a majority.
    const isListing = request.method === 'GET' && request.path.endsWith('/invitations');
    // Prometheus's discovery falls back to a stale read, so that the monitoring works during an outage.
    const isDiscovery = request.path.startsWith('/v1/sd/prometheus');
    // A report of failed calls needs no leader.
    const isReport = request.path === '/v1/call-reports';
    const expected = isOwn || isListing || isDiscovery ? 200 : isReport ? 204 : expect.toSatisfy((code) => code >= 503);
    const isForOther = /\/(drained|invitations)\//.test(request.path);
    expect([request.path, status]).toEqual([request.path, isForOther ? 404 : expected]);
  }
});

const billing = registration('billing', 'billing-1', {
  metadata: { tags: ['core'], environment: 'production' },
  ttl: { unhealthy_after: 3_600, remove_after: 7_200 },
});
