import type { operations } from '../../../../../src/server/api/operations.ts';
import { claimId, hosting, type Machine, program, type Request } from './hosts.ts';

/** One write against a machine, in each protocol that has it. */
export interface Attempt {
  readonly rest?: Request;
  readonly consul?: Request;
  readonly grpc?: readonly [method: string, message: object];
  /** If this is present, the write also fails on the caller's own live node, with such a message. */
  readonly neverWorks?: RegExp;
  /** Members take no batch that comes through a host agent, whoever sends it. */
  readonly isBatch?: boolean;
}

/** Returns the attempts on a machine, for each operation that writes. */
export function attemptsOn(machine: Machine): Partial<Record<keyof typeof operations, readonly Attempt[]>> {
  const { name, session, leaderToken } = machine;
  const own = { name, id: 'program' };
  const node = { name: 'manifest-agent', id: machine.nodeId };
  const instances = [own, { name, id: machine.hostedId }, node];
  const claim = { name, claim_id: claimId };
  const native = (method: string, path: string, rpc: string, key: object, body?: object): Attempt => ({
    rest: body ? [method, path, body] : [method, path],
    grpc: [rpc, { ...key, ...body }],
  });
  const ofInstance = (method: string, rest: string, rpc: string, body?: object) => (key: typeof own) =>
    native(method, `/services/${key.name}/${key.id}${rest}`, `Registry/${rpc}`, key, body);
  const register = (body: object) => native('POST', '/services', 'Registry/Register', {}, body);
  const put = (path: string, body: object = {}): Attempt => ({ consul: ['PUT', path, body] });
  const atAgent = (path: string, body?: object, query = '') =>
    ['hosted', 'agent'].map((parameter) => put(`/agent/${path}?${parameter}=${name}${query}`, body));
  const ofSource = (method: string, rest: string, rpc: string, body?: object) => [
    {
      ...native(method, `/sources/${name}${rest}`, `Sources/${rpc}`, { name }, body),
      neverWorks: /may not change this source/,
    },
  ];
  const key = `${name}/leader`;
  const service = { ID: 'new', Port: 82 };
  return {
    register: [
      register(program(name)),
      register(program(name, machine.hostedId)),
      ...['manifest_node', 'manifest_owner_node'].map(
        (field): Attempt => ({
          rest: ['POST', '/services', { ...program(name, 'new'), metadata: { [field]: name } }],
        }),
      ),
      { ...register(program(node.name, node.id)), neverWorks: /limited to the node/ },
    ],
    update: [ofInstance('PATCH', '', 'Update', { version: '2.0.0' })(own)],
    setMaintenance: [
      ...instances.map(ofInstance('PATCH', '/maintenance', 'SetMaintenance', { draining: true })),
      ofInstance('PATCH', '/maintenance', 'SetGuardedMaintenance', { draining: true, restart: true })(own),
    ],
    setNodeMaintenance: [
      native('PATCH', `/nodes/${name}/maintenance`, 'Registry/SetNodeMaintenance', { node: name }, { draining: true }),
    ],
    expect: [
      {
        ...native('PUT', `/expectations/${own.name}`, 'Registry/Expect', { name: own.name }, { count: 0 }),
        neverWorks: /limited to the node/,
      },
    ],
    reportCalls: [native('POST', '/call-reports', 'Registry/ReportCalls', {}, { caller: own, instances: [] })],
    resign: [ofInstance('POST', '/resign', 'Resign', { leader_token: leaderToken })(own)],
    deregister: instances.map(ofInstance('DELETE', '', 'Deregister')),
    heartbeat: [own, node].map(ofInstance('PUT', '/heartbeat', 'Heartbeat')),
    heartbeats: [
      native('POST', '/heartbeats', 'Registry/Heartbeats', {}, { instances }),
      { grpc: ['Registry/HeartbeatStream', { instances }] },
    ],
    extendLeases: [{ grpc: ['Gateway/ExtendLeases', { leases: [{ ...own, silent_ms: 0, delay_ms: 1_000 }] }] }],
    claimLock: [native('PUT', `/locks/${name}/claims/${claimId}`, 'Locks/Claim', claim)],
    renewClaim: [native('PUT', `/locks/${name}/claims/${claimId}/heartbeat`, 'Locks/RenewClaim', claim)],
    releaseClaim: [native('DELETE', `/locks/${name}/claims/${claimId}`, 'Locks/ReleaseClaim', claim)],
    revokeLock: [native('POST', `/locks/${name}/revoke`, 'Locks/RevokeLock', { name })],
    openSource: ofSource('PUT', '', 'OpenSource', { holder_id: claimId, kind: 'consul' }),
    changeSource: ofSource('POST', '/changes', 'ChangeSource', { lease_id: 1 }),
    deleteSource: ofSource('DELETE', '', 'DeleteSource'),
    registerConsulService: [
      ...atAgent('service/register', { ...service, Name: 'host-shared' }),
      put('/catalog/register', { Node: name, Address: '127.0.0.1', Service: { ...service, Service: name } }),
    ],
    importConsulServices: [
      {
        ...put('/catalog/import', { instances: [], dry_run: false }),
        neverWorks: /limited to the node/,
        isBatch: true,
      },
    ],
    registerHosted: [
      { consul: hosting(name, null, { maintenance: 'work' }) },
      { consul: hosting(name, { ...service, Name: name }) },
    ],
    confirmHosted: [put('/agent/hosted/results', { node: { name, address: '127.0.0.1' }, instances: [] })],
    deregisterConsulService: atAgent('service/deregister/hosted'),
    deregisterConsulNode: [
      put('/catalog/deregister', { Node: name }),
      put('/catalog/deregister', { Node: name, ServiceID: 'hosted' }),
      { ...put(`/agent/force-leave/${name}`), neverWorks: /has not stopped sending heartbeats/ },
    ],
    drainConsulService: atAgent('service/maintenance/hosted', {}, '&enable=true'),
    registerConsulCheck: atAgent('check/register', { ID: 'ttl', Name: 'ttl', ServiceID: 'consul', TTL: '5s' }),
    deregisterConsulCheck: atAgent('check/deregister/ttl'),
    updateConsulCheck: [...atAgent('check/fail/ttl'), ...atAgent('check/pass/ttl')],
    writeKeys: [
      ...[key, `${key}?release=${session}`, `${key}?acquire=${session}`].map((path) =>
        put(`/kv/${path}`, { new: true }),
      ),
      { consul: ['DELETE', `/kv/${key}`] },
      { consul: ['DELETE', `/kv/${name}/?recurse`] },
      put('/txn', [
        { KV: { Verb: 'set', Key: `${name}/other` } },
        { KV: { Verb: 'unlock', Key: key, Session: session } },
      ]),
    ],
    createSession: [put('/session/create', { Node: name })],
    renewSession: [put(`/session/renew/${session}`)],
    destroySession: [put(`/session/destroy/${session}`)],
  };
}
