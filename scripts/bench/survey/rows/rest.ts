import { adminTokenOf } from '../../../../src/server/api/access/secrets.ts';
import { clusterSecret } from '../../../../test/harness/cluster.ts';
import { groupSize, nativeBodyOf } from '../fleet.ts';
import {
  after,
  counting,
  type Expected,
  empty,
  http,
  including,
  nativeIdOf,
  only,
  type Row,
  readingAll,
  shared,
  type TableOf,
  undone,
} from '../row.ts';
import { registerExternal } from './consul.ts';
import { dnsQueryOf } from './dns.ts';

const get = (path: string, expected: Expected): Row => http(`GET /v1${path}`, expected);
const send = (line: string, expected: Expected, body?: unknown): Row =>
  http(line.replace(' ', ' /v1'), expected, { body });

export const asAdmin = { authorization: `Bearer ${adminTokenOf(clusterSecret)}` };
const admin = (line: string, expected: Expected, body?: unknown): Row =>
  http(line.replace(' ', ' /v1'), expected, { body, headers: asAdmin });

export const spare = {
  name: 'native',
  id: 'native-1',
  version: '1.0.{n}',
  interfaces: { REST: 'http://127.2.0.6:9000' },
  metadata: { node: 'spare-node' },
};
export const registerSpare = send('POST /services', /"lease_id":(\d+)/, spare);
export const withSpare = (row: Row): Row => after(registerSpare, row);

const drain = (path: string, draining: boolean): Row =>
  send(`PATCH /${path}/maintenance`, new RegExp(`"draining":${draining}`), { draining });
export const [undrainSpare, undrainNode] = [drain('services/native/native-1', false), drain('nodes/spare', false)];

export const callReport = {
  caller: { name: 'caller', id: 'caller-1' },
  instances: [{ name: 'native', id: 'native-1', lease_id: '{number made}', calls: 10, failures: 0 }],
};

/** This service is the only one that an agent can find by its task. */
const tool = {
  name: 'invoices',
  id: 'invoices-1',
  version: '1.0.0',
  interfaces: { MCP: 'http://127.2.0.8:9000/mcp' },
  metadata: { description: 'Sends an invoice.' },
};
const toolPath = '/v0.1/servers/manifest%2Finvoices/versions';
export const withTool = (row: Row): Row => after(send('POST /services', /"lease_id"/, tool), row);

export const claim = { owner: 'survey', ttl: 60 };
export const claimId = 'claim-number-{n}-of-the-survey';
const claimPath = `/locks/job/claims/${claimId}`;
export const releaseClaim = send(`DELETE ${claimPath}`, /"released"/);
export const claimLock = undone(send(`PUT ${claimPath}`, /"held"/, claim), releaseClaim);

export const source = { kind: 'kubernetes', holder: 'survey', holder_id: '7c9e6679-7425-40de-944b-e07fc1f90ae7' };
export const openSource = send('PUT /sources/spare', /"lease_id":(\d+)/, source);
export const closeSource = after(
  openSource,
  send('POST /sources/spare/changes', /"revision"/, { lease_id: '{number made}', close: true }),
);
export const copy = {
  name: 'copied',
  id: 'spare-copied-1',
  version: '1.0.{n}',
  interfaces: { REST: 'http://127.2.0.7:9000' },
};

export const addToken = admin('POST /tokens', /"token":"/, { name: 'token-{n}', write: ['native'] });
export const deleteToken = admin('DELETE /tokens/token-{n}', empty);
export const createToken = undone(addToken, deleteToken);
export const tokenOfNode = admin('POST /tokens', /"token":"/, { name: 'host-gone', node: 'gone' });
const revokeInvitation = admin('DELETE /node-invitations/{made}', empty);
const inviteNodes = admin('POST /node-invitations', /"id":"(\w+)"/, { nodes: 'db-*', write: ['pg'] });

export const changesMembers =
  'It changes the members of the cluster, and its cost is that of the transfer or the election.';
export const needsTls = 'It needs a cluster with TLS, and happens once in the life of a machine.';
const servesFiles = 'It serves a file of the build, or redirects to one.';
const onlyRefuses = 'It only refuses the request.';
const signsIn = 'It needs an OpenID provider, and does not read the registry.';

export const restRows: TableOf = (fleet) => {
  const { chosen, ofService, production, all, critical, failingService, dependents } = fleet;
  const { service, id, dependency = '' } = chosen;
  const ids = only('id', ofService);
  const ofProduction = new URLSearchParams(fleet.inProduction);
  const hasNativeIds = !fleet.hasNodes;
  // A service of an external node has no check that shows it to speak HTTP.
  const hasHttp = fleet.shape !== 'external';
  const leases = hasNativeIds ? all.slice(0, 100).map((each) => ({ name: each.service, id: each.id })) : [];
  const dnsQuery = dnsQueryOf(`${service}.service.consul`, 'A').toString('base64url');
  return {
    'GET /services': get('/services?name=service-&limit=100', counting('id', 100)),
    'GET /services, last page': get(
      `/services?name=service-&${ofProduction}&offset=${production.length - 100}`,
      counting('id', 100),
    ),
    'GET /services, by tag': get('/services?tag=fleet&name=service-&limit=100', counting('id', 100)),
    'GET /services, unhealthy': get('/services?status=unhealthy', only('id', critical)),
    'GET /services, by dependency': get(`/services?dependency=${service}&${ofProduction}`, only('id', dependents)),
    'GET /services, by id': after(nativeIdOf(chosen), get('/services?instance_id={made}', only('id', [chosen]))),
    'GET /services, by version': get('/services?version=^7', /^\[\]/),
    'GET /services, by metadata': get('/services?metadata.colour=red', /^\[\]/),
    'GET /services/{name}': get(`/services/${service}?${ofProduction}`, ids),
    'GET /services/{name}/instances': get(`/services/${service}/instances?status=up&${ofProduction}`, ids),
    'GET /services/{name}/{id}': after(nativeIdOf(chosen), get(`/services/${service}/{made}`, only('id', [chosen]))),
    'GET /services/{name}/dependencies': get(
      `/services/${service}/dependencies`,
      only('service', [service, dependency]),
    ),
    'GET /services/{name}/dependents': get(
      `/services/${service}/dependents`,
      only('service', [service, ...dependents]),
    ),
    'GET /services/{name}/watchers': get(`/services/${service}/watchers`, /^\[/),
    'GET /dependencies': get('/dependencies', only('service', production)),
    'GET /catalog': get('/catalog?name=service-&limit=10', including('service', production.slice(0, 10 * groupSize))),
    'GET /catalog, all': get('/catalog?limit=10000', only('service', production)),
    'GET /nodes': get('/nodes', /^\[/),
    'GET /overview': get('/overview', including('service', [failingService])),
    'GET /history': get('/history?limit=10', /"changing"/),
    // If the registrations are long ago, the first page is empty and names the next one.
    'GET /history, of a service': get(`/history?service=${service}`, new RegExp(`"${service}"|"total":0,"next":\\d`)),
    'GET /why/{name}, healthy': get(`/why/${service}`, including('service', [service])),
    'GET /why/{name}, failing': get(`/why/${failingService}`, including('id', critical.slice(0, 1))),
    'GET /search': get(`/search?q=${service}`, including('service', [service])),
    'GET /search, an id': get(`/search?q=${id}`, including('id', [chosen])),
    'GET /search, nothing': get('/search?q=zebra', /^\[\]/),
    'GET /capabilities': withTool(get('/capabilities?task=send+an+invoice', /"invoices-1"/)),
    'GET /sd/prometheus': get(
      '/sd/prometheus',
      hasHttp
        ? including(
            'id',
            production.filter(({ isCritical }) => !isCritical),
          )
        : /manifest-node-1/,
    ),
    'GET /sd/prometheus, of a service': get(
      `/sd/prometheus?service=${service}&${ofProduction}`,
      hasHttp ? ids : /^\[\]/,
    ),
    'GET /watch': http(`GET /v1/watch?initial=true&service=${service}&${ofProduction}`, ids, {
      until: 'event: synced',
    }),
    'GET /watch, all': http('GET /v1/watch?initial=true', including('id', production), { until: 'event: synced' }),
    'GET /dns-query': get(`/dns-query?dns=${dnsQuery}`, including('service', [service])),
    'GET /health': get('/health', /"healthy"/),
    'GET /livez': get('/livez', /alive/),
    'GET /readyz': get('/readyz', /ready/),
    'GET /cluster': get('/cluster', /"leader":"node-1"/),
    'GET /cluster, hash': readingAll(get('/cluster?hash=true', /"hash":"\w+"/)),
    'GET /cluster/figures': get('/cluster/figures', /"node-1"/),
    'GET /metrics': get('/metrics', /manifest_services_total/),
    'GET /metrics/services': get('/metrics/services', including('service', production)),
    'GET /snapshot': readingAll(shared(admin('GET /snapshot', /./), get('/snapshot', /./))),
    'GET /openapi.json': get('/openapi.json', /"openapi"/),
    'GET /': servesFiles,
    'GET /ui': servesFiles,
    'GET /ui/*': servesFiles,
    'GET /manual': servesFiles,
    'GET /manual/*': servesFiles,
    'GET /docs/*': servesFiles,
    'GET /.well-known/oauth-protected-resource': signsIn,
    'GET /.well-known/oauth-protected-resource/mcp': signsIn,
    'GET /docs': http('GET /docs', /<html/),
    'GET /v0.1/servers': withTool(http('GET /v0.1/servers', /"manifest\/invoices"/)),
    'GET /v0.1/servers/{name}/versions': withTool(http(`GET ${toolPath}`, /"manifest\/invoices"/)),
    'GET /v0.1/servers/{name}/versions/{version}': withTool(http(`GET ${toolPath}/latest`, /"manifest\/invoices"/)),
    'POST /v0.1/publish': onlyRefuses,
    'PUT /v0.1/servers/{name}/versions/{version}': onlyRefuses,
    'DELETE /v0.1/servers/{name}/versions/{version}': onlyRefuses,
    'POST /mcp': 'MCP has a table of its own.',
    'POST /services': registerSpare,
    ...(hasNativeIds && {
      'POST /services, unchanged': send('POST /services', only('id', all.slice(0, 1)), nativeBodyOf(all[0] ?? chosen)),
      'POST /heartbeats, 100': send('POST /heartbeats', /"renewed":100/, { instances: leases }),
    }),
    'POST /heartbeats': withSpare(
      send('POST /heartbeats', /"renewed":1/, { instances: [{ name: 'native', id: 'native-1' }] }),
    ),
    'PUT /heartbeat': withSpare(send('PUT /heartbeat', empty, { name: 'native', id: 'native-1' })),
    'PUT /services/{name}/{id}/heartbeat': withSpare(send('PUT /services/native/native-1/heartbeat', empty)),
    'PATCH /services/{name}/{id}': withSpare(
      send('PATCH /services/native/native-1', /"2\.0\.0"/, { version: '2.0.0' }),
    ),
    'DELETE /services/{name}/{id}': withSpare(send('DELETE /services/native/native-1', empty)),
    'PATCH /services/{name}/{id}/maintenance': withSpare(undone(drain('services/native/native-1', true), undrainSpare)),
    'PATCH /nodes/{node}/maintenance': after(registerExternal, undone(drain('nodes/spare', true), undrainNode)),
    'POST /services/{name}/{id}/resign': withSpare(
      send('POST /services/native/native-1/resign', /"resigned":false/, { leader_token: 1 }),
    ),
    'PUT /expectations/{name}': withSpare(send('PUT /expectations/native', /"count":1/, { count: 1 })),
    'POST /call-reports': withSpare(send('POST /call-reports', empty, callReport)),
    'PUT /locks/{name}/claims/{id}': claimLock,
    'GET /locks/{name}/claims/{id}': after(claimLock, get(claimPath, /"held"/)),
    'PUT /locks/{name}/claims/{id}/heartbeat': after(claimLock, send(`PUT ${claimPath}/heartbeat`, /"held"/)),
    'DELETE /locks/{name}/claims/{id}': after(claimLock, send(`DELETE ${claimPath}`, /"released":true/)),
    'POST /locks/{name}/revoke': after(claimLock, send('POST /locks/job/revoke', /"survey"/, {})),
    'GET /locks': after(claimLock, get('/locks', /"survey"/)),
    'PUT /sources/{name}': openSource,
    'POST /sources/{name}/changes': after(
      openSource,
      send('POST /sources/spare/changes', /"refused":\[\]/, { lease_id: '{number made}', put: [copy], in_sync: true }),
    ),
    'DELETE /sources/{name}': after(closeSource, send('DELETE /sources/spare', /"removed"/)),
    'GET /sources': after(openSource, get('/sources', /"spare"/)),
    'GET /whoami': get('/whoami', /"kind"/),
    'POST /tokens': createToken,
    'PATCH /tokens/{token}': after(createToken, admin('PATCH /tokens/token-{n}', /"other"/, { add_write: ['other'] })),
    'DELETE /tokens/{token}': after(addToken, deleteToken),
    'GET /tokens': after(createToken, admin('GET /tokens', /"token-\d+"/)),
    'GET /history/tokens': admin('GET /history/tokens', /"changes":\[/),
    'GET /audit': admin('GET /audit?limit=10', /"entries":\[/),
    'POST /node-invitations': undone(inviteNodes, revokeInvitation),
    'GET /node-invitations': admin('GET /node-invitations', /"invitations":\[/),
    'DELETE /node-invitations/{invitation}': after(inviteNodes, revokeInvitation),
    'GET /node-invitations/{invitation}/ca': needsTls,
    'POST /enrolments': needsTls,
    'DELETE /nodes/{node}': after(tokenOfNode, admin('DELETE /nodes/gone', /"deleted_tokens":\["host-gone"/)),
    'GET /cluster/invitations': admin('GET /cluster/invitations', /"invitations":\[/),
    'POST /cluster/invitations': changesMembers,
    'DELETE /cluster/invitations/{invitation}': changesMembers,
    'DELETE /cluster/members/{member}': changesMembers,
    'PUT /cluster/drained/{member}': changesMembers,
    'DELETE /cluster/drained/{member}': changesMembers,
    'PUT /cluster/leader/{member}': changesMembers,
    'GET /sign-in': http('GET /sign-in', /"providers":\[\]/),
    'POST /sign-in/start': signsIn,
    'POST /sign-in/finish': signsIn,
  };
};
