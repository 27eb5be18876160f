import { groupSize } from '../fleet.ts';
import {
  after,
  counting,
  type Expected,
  empty,
  http,
  including,
  only,
  type Row,
  shared,
  type TableOf,
  undone,
} from '../row.ts';
import { hostedBodiesOf } from '../seeding.ts';

const get = (path: string, expected: Expected): Row => shared(http(`GET /v1${path}`, expected));
const put = (path: string, expected: Expected, body?: unknown): Row =>
  shared(http(`PUT /v1${path}`, expected, { body }));

/** Both systems get the same preparation. */
const prepared = (before: Row, row: Row): Row => shared(after(before, row));

const localService = {
  ID: 'local-1',
  Name: 'local',
  Port: 9_000,
  Meta: { round: '{n}' },
  Check: { TTL: '20h' },
};
const localCheck = {
  ID: 'extra',
  Name: 'extra',
  ServiceID: 'local-1',
  TCP: '127.0.0.1:9',
  Interval: '1h',
  Notes: '{n}',
};
const external = { Node: 'spare', Address: '127.2.0.1', Service: { Service: 'spare', Meta: { round: '{n}' } } };
export const hundred = <T>(itemOf: (i: number) => T): T[] => Array.from({ length: 100 }, (_, i) => itemOf(i));

export const registerLocal = put('/agent/service/register', empty, localService);
const registerCheck = prepared(registerLocal, put('/agent/check/register', empty, localCheck));
export const registerExternal = put('/catalog/register', /true/, external);
const writeKey = put('/kv/spare/key', /true/, 'value {n}');
const createSession = undone(
  put('/session/create', /"ID": ?"([\w-]+)"/, { Name: 'survey', TTL: '1h', LockDelay: '1ms' }),
  put('/session/destroy/{made}', /true/),
);
const withLocal = (row: Row): Row => prepared(registerLocal, row);
const withSession = (row: Row): Row => prepared(createSession, row);

/** These requests are about the caller's own host, so a host agent serves them as well as a member. */
export const ownHostRows = {
  'GET /agent/services': withLocal(get('/agent/services', /local-1/)),
  'GET /agent/checks': withLocal(get('/agent/checks', /service:local-1/)),
  'GET /agent/service/*': withLocal(get('/agent/service/local-1', /"local-1"/)),
  'GET /agent/health/service/name/*': withLocal(
    shared(http('GET /v1/agent/health/service/name/local', /local-1/, { status: 503 })),
  ),
  'GET /agent/health/service/id/*': withLocal(
    shared(http('GET /v1/agent/health/service/id/local-1', /local-1/, { status: 503 })),
  ),
  'GET /agent/self': get('/agent/self', /"Datacenter": ?"dc1"/),
  'PUT /agent/service/register': registerLocal,
  'PUT /agent/service/deregister/*': withLocal(put('/agent/service/deregister/local-1', empty)),
  'PUT /agent/service/maintenance/*': prepared(
    withLocal(put('/agent/service/maintenance/local-1?enable=true&force=true', empty)),
    put('/agent/service/maintenance/local-1?enable=false', empty),
  ),
  'PUT /agent/check/register': registerCheck,
  'PUT /agent/check/deregister/*': prepared(registerCheck, put('/agent/check/deregister/extra', empty)),
  'PUT /agent/check/update/*': withLocal(
    put('/agent/check/update/service:local-1', empty, { Status: 'passing', Output: '{n}' }),
  ),
  'PUT /agent/check/pass/*': prepared(
    withLocal(put('/agent/check/pass/service:local-1', empty)),
    put('/agent/check/pass/service:local-1', empty),
  ),
  'PUT /agent/check/warn/*': withLocal(put('/agent/check/warn/service:local-1?note={n}', empty)),
  'PUT /agent/check/fail/*': withLocal(put('/agent/check/fail/service:local-1?note={n}', empty)),
} as const;

export const consulRows: TableOf = (fleet) => {
  const { chosen, ofService, production, critical, keys } = fleet;
  const { service, node, rack } = chosen;
  const ofNode = including('id', fleet.sharing('node'));
  /** Only the services of host agents have checks while they are healthy. */
  const checked = fleet.shape === 'agents' ? chosen : (critical[0] ?? chosen);
  const ownNode = (path: string, expected: Expected) =>
    shared(withLocal(get(`${path}/node-1`, expected)), withLocal(get(`${path}/server-0`, expected)));
  const spareHost = {
    ...chosen,
    id: 'spare-1',
    service: 'hosted',
    node: 'spare-host',
    address: '127.2.0.2',
    rack: 'spare',
    dependency: undefined,
  };
  const [ofHost, hosted] = hostedBodiesOf({ ...spareHost, version: '1.0.{n}' });
  const registerHosted = after(
    http('PUT /v1/agent/hosted', /lease_id/, { body: ofHost }),
    http('PUT /v1/agent/hosted', /"lease_id":(\d+)/, { body: hosted }),
  );
  const results = [{ status: 'passing', output: 'ok' }];
  return {
    'GET /health/service/{name}': get(`/health/service/${service}?passing`, only('id', ofService)),
    'GET /health/service/{name}, filter': get(
      `/health/service/${service}?filter=Service.Port==${chosen.port}`,
      only('id', ofService),
    ),
    'GET /health/service/{name}, unknown': get('/health/service/unknown', /^\[\]/),
    'GET /health/service/*': 'It is the route with {name}, for names that contain a slash.',
    'GET /health/checks/{name}': get(`/health/checks/${checked.service}`, including('id', [checked])),
    'GET /health/checks/*': 'It is the route with {name}, for names that contain a slash.',
    'GET /catalog/service/{name}': get(`/catalog/service/${service}?tag=fleet`, including('id', ofService)),
    'GET /catalog/service/*': 'It is the route with {name}, for names that contain a slash.',
    'GET /health/state/*, critical': get('/health/state/critical', only('id', critical)),
    // Manifest shows a check for each node, which Consul's copy of the fleet lacks.
    'GET /health/state/*, any': http('GET /v1/health/state/any', including('id', critical)),
    'GET /catalog/services': get('/catalog/services', only('service', production)),
    'GET /catalog/nodes': get('/catalog/nodes', only('address', production)),
    ...(fleet.hasNodes && {
      'GET /catalog/nodes, by meta': get(
        `/catalog/nodes?node-meta=rack:${rack}`,
        only('address', fleet.sharing('rack')),
      ),
      'GET /catalog/services, by meta': get(
        `/catalog/services?node-meta=rack:${rack}`,
        only('service', fleet.sharing('rack')),
      ),
    }),
    'GET /catalog/node/*': get(`/catalog/node/${node}`, ofNode),
    'GET /catalog/node/*, member': ownNode('/catalog/node', /local-1/),
    'GET /catalog/node/*, unknown': get('/catalog/node/unknown', /^null/),
    'GET /catalog/node-services/*': get(`/catalog/node-services/${node}`, ofNode),
    'GET /health/node/*': get(`/health/node/${checked.node}`, including('id', [checked])),
    'GET /health/node/*, member': ownNode('/health/node', /service:local-1/),
    'GET /event/list': get('/event/list', /^\[\]/),
    'GET /query': get('/query', /^\[\]/),
    'GET /query/{name}/execute': http(`GET /v1/query/${service}/execute`, only('id', ofService)),
    'GET /status/leader': get('/status/leader', /127\.0\.0\.1:\d+/),
    'GET /status/peers': get('/status/peers', /127\.0\.0\.1:\d+/),
    'GET /operator/raft/configuration': get('/operator/raft/configuration', /"Leader": ?true/),
    'GET /operator/autopilot/health': shared(http('GET /v1/operator/autopilot/health', /"Healthy"/, { status: 429 })),
    'GET /catalog/datacenters': get('/catalog/datacenters', /"dc1"/),
    // Consul's copy of the fleet has no agents, so its list would be shorter.
    'GET /agent/members':
      fleet.shape === 'agents'
        ? http('GET /v1/agent/members', only('address', production))
        : get('/agent/members', /"Name"/),
    ...ownHostRows,
    'PUT /catalog/register': registerExternal,
    'PUT /catalog/deregister': prepared(registerExternal, put('/catalog/deregister', /true/, { Node: 'spare' })),
    'PUT /agent/force-leave/*': 'Each round would need a host that has been silent for a quarter of a minute.',
    'PUT /agent/hosted': registerHosted,
    'PUT /agent/hosted/results': after(
      registerHosted,
      http('PUT /v1/agent/hosted/results', /"confirmed":\[/, {
        body: { ...ofHost, instances: [{ name: 'hosted', id: 'spare-1', lease_id: '{number made}', results }] },
      }),
    ),
    'PUT /catalog/import': http('PUT /v1/catalog/import', /^\[(\{"result":"copied"\},?){100}\]/, {
      body: {
        dry_run: false,
        instances: hundred((i) => ({
          node: { name: 'imported', address: '127.2.0.3' },
          service: { ID: `imported-${i}`, Name: 'imported', Port: 9_000 + i, Meta: { round: '{n}' } },
          maintenance: null,
          is_node_down: false,
        })),
      },
    }),
    'PUT /agent/batch/native': http('PUT /v1/agent/batch/native', /^\[(\{[^}]*"lease_id"[^}]*\},?){100}\]/, {
      body: hundred((i) => ({
        name: 'batch',
        id: `batch-${i}`,
        version: '1.0.{n}',
        interfaces: { TCP: `127.2.0.4:${9_000 + i}` },
      })),
    }),
    'PUT /agent/batch/consul': http(
      'PUT /v1/agent/batch/consul?agent=127.2.0.5',
      /^\[(\{[^}]*"lease_id"[^}]*\},?){100}\]/,
      {
        body: hundred((i) => ({ ID: `applied-${i}`, Name: 'applied', Port: 9_000 + i, Meta: { round: '{n}' } })),
      },
    ),
    'GET /kv/*': get(`/kv/${keys[7]}`, only('key', keys.slice(7, 8))),
    'GET /kv/*, names of folders': get('/kv/app/?keys&separator=/', counting('folder', groupSize)),
    'GET /kv/*, ten keys': get('/kv/app/folder-000003/key-0000?recurse', counting('key', groupSize)),
    'GET /kv/*, folder': get('/kv/app/folder-000003/?recurse', counting('key', fleet.size / groupSize)),
    'GET /kv/*, all names': get('/kv/?keys', only('key', keys)),
    'PUT /kv/*': writeKey,
    'PUT /kv/*, acquire': withSession(
      undone(put('/kv/spare/lock?acquire={made}', /true/, 'holder'), put('/kv/spare/lock?release={made}', /true/)),
    ),
    'DELETE /kv/*': prepared(writeKey, http('DELETE /v1/kv/spare/key', /true/)),
    'DELETE /kv/*, folder': prepared(put('/kv/gone/key', /true/, 'value'), http('DELETE /v1/kv/gone/?recurse', /true/)),
    'PUT /txn': put('/txn', only('key', keys.slice(7, 8)), [
      { KV: { Verb: 'get', Key: keys[7] } },
      { KV: { Verb: 'set', Key: 'spare/key', Value: btoa('value') } },
    ]),
    'PUT /session/create': shared(createSession),
    'PUT /session/renew/*': withSession(put('/session/renew/{made}', /"survey"/)),
    'PUT /session/destroy/*': withSession(put('/session/destroy/{made}', /true/)),
    'GET /session/info/*': withSession(get('/session/info/{made}', /"survey"/)),
    'GET /session/node/*': shared(
      withSession(get('/session/node/node-1', /"survey"/)),
      withSession(get('/session/node/server-0', /"survey"/)),
    ),
    'GET /session/list': withSession(get('/session/list', /"survey"/)),
  };
};
