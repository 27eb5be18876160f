/** The writes of programs that use Manifest's own APIs, over REST and gRPC. */

import type { SimulatedRandom } from '../../../simulation/random.ts';
import type { Life } from '../../../visibility/history.ts';
import { chosen, grpc, http, type Step, type StepOptions } from '../steps.ts';

const names = ['orders', 'stock', 'mail', 'billing'];

/** Some of these tags have the form of an environment, a preview or a version. */
export const tags: readonly string[] = [
  'blue',
  'canary',
  'test',
  'prod',
  'staging',
  'staging-eu',
  'canary-on-staging',
  'v2',
  'leader',
];

const environments = ['production', 'production', 'prod', 'staging', 'Staging', 'dev', ''];
const versions = ['1.0.0', '1.4.2', '2.0.0', '2.1.0-rc.1', '2.1.0+build.7'];

export const someOf = (random: SimulatedRandom, fields: object, chance = 0.4): object =>
  Object.fromEntries(Object.entries(fields).filter(() => random.chance(chance)));

/** The last instance of staging stops beside an instance without an environment. */
export function* stopInStaging(): Generator<Step> {
  const instance = { name: 'stopping', version: '1.0.0', interfaces: { REST: 'http://10.6.0.5:80' } };
  yield http('POST /services', { ...instance, id: 'unlabelled' });
  yield http('POST /services', { ...instance, id: 'staged', metadata: { environment: 'staging' } });
  yield http('DELETE /services/stopping/staged');
  yield http('GET /catalog');
}

/** Two environments register one id. */
export function* contestedIds(): Generator<Step> {
  const register = (id: string, environment: string, host: number, more: object = {}): Step => {
    const instance = { name: 'contested', id, version: '1.0.0', interfaces: { REST: `http://10.6.0.${host}:80` } };
    return http('POST /services', { ...instance, metadata: { environment }, ...more });
  };
  for (const id of ['a', 'b', 'c']) yield register(id, 'production', 3);
  for (const id of ['a', 'b']) yield register(id, 'staging', 3);
  yield register('a', 'production', 4);
  yield register('b', 'production', 3, { lease_id: 7 });
  yield register('c', 'staging', 4);
}

/** A drained instance moves into an empty environment. */
export function* expectationAfterDrainedMove(): Generator<Step> {
  const instance = { name: 'moving', id: 'm', version: '1.0.0', interfaces: { REST: 'http://10.6.0.2:80' } };
  yield http('POST /services', { ...instance, metadata: { environment: 'staging' } });
  yield http('PATCH /services/moving/m/maintenance', { draining: true, force: true });
  yield http('PATCH /services/moving/m', { metadata: { environment: 'production' } });
  yield http('PUT /expectations/moving', { count: 1 });
}

/** Generates registrations of many shapes, and whatever their programs and operators do next. */
export class InstanceTraffic {
  /** All instances that have ever registered, so some requests concern an instance that has gone. */
  readonly lives: Life[] = [];
  readonly #random: SimulatedRandom;

  constructor(random: SimulatedRandom) {
    this.#random = random;
  }

  *steps(count: number): Generator<Step> {
    for (let made = 0; made < count; made++) {
      const isNew = this.lives.length < 12 || this.#random.chance(0.08);
      yield isNew ? this.#register(this.#newLife()) : this.#change(this.#random.pick(this.lives));
    }
  }

  #newLife(): Life {
    const [random, number] = [this.#random, this.lives.length];
    const name = random.pick(names);
    const life = {
      kind: 'permanent',
      name,
      id: `${name}-${number}`,
      address: `10.6.${number}.1`,
      tag: random.pick(tags),
      colour: random.pick(['blue', 'green']),
      version: random.pick(versions),
      environment: random.pick(environments) || undefined,
    } as const;
    this.lives.push({ ...life, environment: undefined });
    return life;
  }

  #metadata({ name, tag, colour, environment }: Life): object {
    const random = this.#random;
    const others = {
      description: `Sends invoices and Größen for ${name}`,
      dependencies: random.shuffled([...names, 'absent'].filter((each) => each !== name)).slice(0, 2),
      owner: `team-${colour}`,
      region: `zone-${colour}`,
      zone: random.pick(['a', 'b']),
      min_up: random.pick([1, 2]),
      limits: { memory: 512, flags: [true, null, 1.5] },
    };
    return { environment, ...(random.chance(0.8) && { tags: [...new Set([tag, colour])] }), ...someOf(random, others) };
  }

  #register(life: Life, more: object = {}): Step {
    const random = this.#random;
    const { name, id, version, address } = life;
    const host = random.pick([address, address, address, `${id}.example.test`, `[fd00::${address.split('.')[2]}]`]);
    const further = { gRPC: `${host}:81`, MCP: `http://${host}:82/mcp`, CLI: name };
    const interfaces = { REST: `${random.pick(['http', 'https'])}://${host}:80`, ...someOf(random, further, 0.6) };
    const ttl = { heartbeat_interval: 200, unhealthy_after: 900, remove_after: 1800 };
    const kind = random.pick([
      {},
      {},
      { ttl },
      { permanent: true },
      { ttl, candidate: true },
      { checks: [{ type: 'ttl' }] },
    ]);
    const body = { name, id, version, interfaces, metadata: this.#metadata(life), ...kind, ...more };
    const options: StepOptions = { keep: ({ lease_id }) => ({ [`lease of ${id}`]: lease_id }) };
    return random.chance(0.6) ? http('POST /services', body, options) : grpc('Registry/Register', body, options);
  }

  #change(life: Life): Step {
    const random = this.#random;
    const { name, id } = life;
    const path = `/services/${name}/${id}`;
    // A program that another process has replaced sends an outdated lease.
    const lease = random.pick([
      {},
      { lease_id: chosen(`lease of ${id}`) },
      { lease_id: chosen(`lease of ${id}`) },
      { lease_id: 7 },
    ]);
    const either = (line: string, method: string, body: object, key: object = { name, id }) =>
      random.chance(0.6) ? http(line, body) : grpc(`Registry/${method}`, { ...key, ...body });
    const batch = () =>
      random
        .shuffled(this.lives)
        .slice(0, 3)
        .map((each) => ({ name: each.name, id: each.id }));
    const update = {
      version: random.pick(versions),
      interfaces: { gRPC: random.pick([`${life.address}:91`, null]) },
      metadata: {
        owner: null,
        ...someOf(random, { tags: [random.pick(tags)], environment: random.pick(['staging', 'prod', null]) }),
      },
    };
    const drain = { draining: random.chance(0.7), ...someOf(random, { reason: 'kernel update', force: true }, 0.25) };
    const environment = random.pick(environments) || undefined;
    return random.pick([
      () => this.#register({ ...life, environment, version: random.pick(versions) }, lease),
      () => either(`PUT ${path}/heartbeat`, 'Heartbeat', lease),
      () => either('PUT /heartbeat', 'Heartbeat', { name, id, ...lease }),
      () => either('POST /heartbeats', 'Heartbeats', { instances: batch() }, {}),
      () => either(`PATCH ${path}`, 'Update', someOf(random, update, 0.7)),
      () => either(`PATCH ${path}`, 'Update', someOf(random, update, 0.7)),
      () => either(`PATCH ${path}/maintenance`, 'SetMaintenance', drain),
      () => either(`PATCH ${path}/maintenance`, 'SetGuardedMaintenance', { ...drain, min_up: random.integer(3) }),
      () => either(`PATCH ${path}/maintenance`, 'SetMaintenance', { weight: random.pick([1, 50, 100, 300]) }),
      () => either(`PUT /expectations/${name}`, 'Expect', { count: random.integer(4), environment }, { name }),
      () => either(`DELETE ${path}`, 'Deregister', { ...lease, ...someOf(random, { reason: 'scaled in' }) }),
    ])();
  }
}
