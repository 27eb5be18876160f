import type { SimulatedRandom } from '../../simulation/random.ts';

/** Random calls of Consul's API. They avoid the deliberate differences from Consul that change the state. */

export interface ConsulCall {
  readonly method: 'GET' | 'PUT';
  readonly path: string;
  readonly body?: unknown;
}

/** Servers of the test. A probed check begins with the status that its probes will have, so their time does not matter. */
export interface Targets {
  readonly passing: string;
  readonly failing: string;
  readonly tcp: string;
}

type Kind = 'ttl' | keyof Targets;

/** An id keeps its name, and a check id its kind. @property extra is registered on its own */
const services: readonly { id: string; name: string; checks: readonly Kind[]; extra: Kind }[] = [
  { id: 'web', name: 'web', checks: ['ttl'], extra: 'tcp' },
  { id: 'web:8080/a', name: 'web', checks: ['ttl', 'passing'], extra: 'failing' },
  { id: 'web 3', name: 'web', checks: [], extra: 'ttl' },
  { id: 'one', name: 'My_Svc.x', checks: ['tcp'], extra: 'ttl' },
  { id: 'two', name: 'my-svc-x', checks: ['ttl'], extra: 'passing' },
];

export const serviceIds = services.map(({ id }) => id);

const names = ['web', 'WEB', 'My_Svc.x', 'my_svc.x', 'my-svc-x', 'absent'];
const tags = ['a', 'B', 'version=1.2.3', 'traefik.http.routers.a.rule=Host(`a`)', 'größe'];
const statuses = ['passing', 'warning', 'critical'];

const badServices = [
  {},
  [],
  'web',
  { ID: 'web' },
  { Name: 7 },
  ...[
    { Port: '80' },
    { Port: 1.5 },
    { Tags: 'a' },
    { Tags: [1] },
    { Meta: { a: 1 } },
    { Meta: { 'a b': 'c' } },
    { Meta: { 'consul-a': 'c' } },
    { Meta: { a: 'x'.repeat(513) } },
    { Address: '0.0.0.0' },
    { Weights: { Passing: 0, Warning: 1 } },
    { Weights: { Passing: 70_000, Warning: 1 } },
    { EnableTagOverride: 'yes' },
    { Checks: { TTL: '1h' } },
    { Check: { TTL: 'soon' } },
    { Check: { TTL: '10' } },
    { Check: { TTL: '-1s' } },
    { Check: { TTL: '1h', Status: 'fine' } },
    { Check: { TTL: '1h', Interval: '1h' } },
    { Check: { Interval: '1h' } },
    { Check: { Notes: 'no kind' } },
  ].map((fields) => ({ Name: 'web', ...fields })),
];

/** @param keepsStatus gives each TTL check the same first status in all its registrations */
export function randomCall(random: SimulatedRandom, targets: Targets, keepsStatus = false): ConsulCall {
  const { id, name, checks, extra } = random.pick(services);
  const some = (fields: object) => Object.fromEntries(Object.entries(fields).filter(() => random.chance(0.6)));
  const anyCase = (fields: object) =>
    Object.fromEntries(Object.entries(fields).map(([key, value]) => [random.pick([key, key.toLowerCase()]), value]));
  const inPath = (text: string) => random.pick([encodeURIComponent, encodeURI])(text);
  const check = (kind: Kind) => ({
    ...some({ Notes: random.pick(['a note', null]), DeregisterCriticalServiceAfter: '90m' }),
    ...(kind === 'ttl'
      ? {
          TTL: random.pick(['1h', '30m30s']),
          ...some({ Status: random.pick(statuses) }),
          ...(keepsStatus && { Status: statuses[serviceIds.indexOf(id) % statuses.length] }),
        }
      : {
          [kind === 'tcp' ? 'TCP' : 'HTTP']: targets[kind],
          Interval: '10m',
          Status: kind === 'failing' ? 'critical' : 'passing',
        }),
  });
  const ownIds = checks.map((_, at) => (checks.length === 1 ? `service:${id}` : `service:${id}:${at + 1}`));
  const checkId = inPath(random.pick([...ownIds, ...ownIds, `${id}-extra`]));
  const put = (path: string, body?: unknown): ConsulCall => ({ method: 'PUT', path: `/v1/agent/${path}`, body });
  const register = () =>
    put(
      'service/register',
      anyCase({
        Name: name,
        ...((id !== name || random.chance(0.5)) && { ID: id }),
        ...some({
          Address: random.pick(['127.0.0.2', 'web.test', null]),
          // Manifest takes ids at one address and port for one process, whose ids share a maintenance.
          Port: random.pick([80, 9_000]) + serviceIds.indexOf(id),
          Tags: random.shuffled(tags).slice(random.integer(tags.length + 1)),
          Meta: some({ version: random.pick(['1.0.0', 'next']), environment: 'blue', empty: '' }),
          Weights: { Passing: random.pick([1, 5, 1_000]), Warning: random.integer(3) },
          EnableTagOverride: false,
          TaggedAddresses: { grpc: { Address: 'grpc://web.test:9001', Port: 9_001 } },
        }),
        ...(random.chance(0.8) &&
          (checks.length === 1 && random.chance(0.5)
            ? { Check: anyCase(checks.map(check)[0] ?? {}) }
            : { Checks: checks.map(check) })),
      }),
    );
  const update = () =>
    put(`check/${random.pick(['pass', 'warn', 'fail'])}/${checkId}${random.pick(['', '?note=a+b'])}`);
  const read = () => randomRead(random, inPath(id));
  return random.pick([
    ...[register, register, register, update, update, update, read, read, read, read, read, read, read, read],
    () => put(`check/update/${checkId}`, anyCase({ Status: random.pick([...statuses, 'fine']), Output: 'é\n' })),
    () => put('check/register', anyCase({ ID: `${id}-extra`, Name: 'Extra', ServiceID: id, ...check(extra) })),
    () => put(`check/deregister/${checkId}`),
    () => {
      const query = random.pick(['enable=true', 'enable=1&reason=disk', 'enable=false', 'enable=0', 'enable=x', '']);
      return put(`service/maintenance/${inPath(id)}?${query}`);
    },
    () => put(`service/deregister/${inPath(id)}`),
    () =>
      put('service/register', random.pick([...badServices, { Name: name, Check: { TCP: targets.tcp, TTL: '1h' } }])),
    () => put('check/register', random.pick([{}, { Name: 'x', ServiceID: id }, { ServiceID: id, TTL: '1h' }])),
    () => ({ ...random.pick([update(), put(`service/deregister/${inPath(id)}`)]), method: 'GET' as const }),
  ])();
}

function randomRead(random: SimulatedRandom, id: string): ConsulCall {
  const name = random.pick(names);
  const ofService = (prefix: string, name = `${prefix}Service`) => [
    `${prefix}ID == web`,
    `${prefix}ID != "web 3"`,
    `${name} == "My_Svc.x"`,
    `"we" in ${name}`,
    `${prefix}Kind == ""`,
    `${prefix}Port == 80`,
    `a in ${prefix}Tags`,
    `"b" not in ${prefix}Tags`,
    `${prefix}Tags contains \`version=1.2.3\``,
    `${prefix}Tags is empty`,
    `${prefix}Meta is not empty`,
    `version in ${prefix}Meta`,
    `${prefix}Meta.version == "1.0.0"`,
    `${prefix}Meta["version"] != next`,
    `${prefix}Meta.empty == ""`,
    `${prefix}Weights.Passing != 1`,
  ];
  const ofCheck = (prefix: string) => [
    `${prefix}Status == critical`,
    `${prefix}Status != passing`,
    `${prefix}ServiceID == web`,
    `${prefix}Name == Extra`,
  ];
  const tagged = ['tag=a', 'tag=b', 'tag=a&tag=B', `tag=${encodeURIComponent(random.pick(tags))}`];
  const passing = ['passing', 'passing=1', 'passing=true', 'passing=false', 'passing=x'];
  const common = ['stale', 'stale=', 'consistent', 'dc=dc1', 'index=0', 'wait=1m30s', 'wait=x', 'index=x', 'unknown=1'];
  const [path, conditions, parameters] = random.pick<[string, string[], string[]]>([
    [`health/service/${name}`, [...ofService('Service.'), ...ofCheck('Checks.')], [...tagged, ...passing, ...common]],
    [`health/service/${name}`, ofService('Service.'), [...tagged, ...passing, 'dc=other']],
    [`health/checks/${name}`, ofCheck(''), common],
    [`health/state/${random.pick(['any', ...statuses])}`, ofCheck(''), common],
    [`catalog/service/${name}`, ofService('Service', 'ServiceName'), [...tagged, ...common]],
    ['catalog/services', [], common],
    ['agent/services', ofService(''), []],
    ['agent/checks', ofCheck(''), []],
    [`agent/health/service/${random.pick([`name/${name}`, `id/${id}`])}`, [], ['format=text']],
    [random.pick([`agent/service/${id}`, 'catalog/datacenters', 'kv/a/b', 'session/list', 'event/list']), [], []],
  ]);
  const filter = (depth: number): string => {
    if (depth === 0 || random.chance(0.4)) return random.pick(conditions);
    const [one, other] = [filter(depth - 1), filter(depth - 1)];
    return random.pick([`${one} and ${other}`, `${one} or ${other}`, `not (${one})`, `(${one}) and (${other})`]);
  };
  const query = parameters.length > 0 && random.chance(0.6) ? [random.pick(parameters)] : [];
  if (conditions.length > 0 && random.chance(0.5)) {
    const text = random.chance(0.9) ? filter(2) : random.pick(['Nothing == 1', `${filter(0)} and`, `(${filter(0)}`]);
    query.push(`filter=${encodeURIComponent(text)}`);
  }
  return { method: 'GET', path: `/v1/${path}${query.length > 0 ? '?' : ''}${query.join('&')}` };
}
