/** The writes of programs that use Manifest's own APIs, over REST and gRPC. */

import { environmentSpelled } from '../../../../src/shared/replicated/environment-names.ts';
import { assumedEnvironment, type InstanceRecord } from '../../../../src/shared/replicated/records.ts';
import type { SimulatedRandom } from '../../../simulation/random.ts';
import type { Answer } from '../../../visibility/channels.ts';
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

const homeOf = (environment: string | undefined): string =>
  environmentSpelled(environment?.toLowerCase() ?? '') ?? assumedEnvironment;

/** Skips a step if the instances of a service meet a condition. */
function unless(name: string, isSkipped: (all: readonly InstanceRecord[]) => boolean, step: Step): Step {
  return {
    ...step,
    async send(side) {
      const { status, body } = await http(`GET /services/${name}/instances`).send(side);
      return isSkipped(status === 200 ? body : []) ? null : step.send(side);
    },
  };
}

/** Skips a step while an environment has only drained instances. `expectationAfterDrainedMove` has that case. */
function unlessAllDrained(name: string, environment: string | undefined, step: Step): Step {
  const areAllDrained = (all: readonly InstanceRecord[]): boolean => {
    const listed = all.filter(({ metadata }) => homeOf(metadata.environment) === homeOf(environment));
    return listed.length > 0 && listed.every(({ draining }) => draining);
  };
  return unless(name, areAllDrained, step);
}

/** Skips a registration while another environment has its id. `contestedIds` has those cases. */
function unlessContested({ name, id }: Life, environment: string | undefined, step: Step): Step {
  const isRival = (each: InstanceRecord) => each.id === id && homeOf(each.metadata.environment) !== homeOf(environment);
  return unless(name, (all) => all.some(isRival), step);
}

/** Retires staging and development where they have no instance beside an unlabelled one. `stopInStaging` has that case. */
export function* retirements(lives: readonly Life[]): Generator<Step> {
  for (const name of new Set(lives.map((life) => life.name))) {
    for (const environment of ['staging', 'development']) {
      const has = (all: readonly InstanceRecord[], wanted?: string) =>
        all.some(({ metadata }) => metadata.environment === wanted);
      const step = http(`PUT /expectations/${name}`, { count: 0, environment });
      yield unless(name, (all) => !has(all) || has(all, environment), step);
    }
  }
}

/** The releases have different reports afterwards, so send these steps last. */
export function* stopInStaging(): Generator<Step> {
  const instance = { name: 'stopping', version: '1.0.0', interfaces: { REST: 'http://10.6.0.5:80' } };
  yield http('POST /services', { ...instance, id: 'unlabelled' });
  yield http('POST /services', { ...instance, id: 'staged', metadata: { environment: 'staging' } });
  yield http('DELETE /services/stopping/staged');
  const step = http('GET /catalog');
  yield {
    ...step,
    title: 'staging has stopped beside an instance without an environment',
    async send(side) {
      const { verdict } = (await step.send(side)).body.find(({ name }: InstanceRecord) => name === instance.name);
      return { hasVerdict: [verdict, ...(verdict.others ?? [])].some(({ environment }) => environment === 'staging') };
    },
  };
}

const onlyStatus = (title: string, step: Step<Answer>): Step => ({
  ...step,
  title,
  send: async (side) => ({ status: (await step.send(side)).status }),
});

/** Two environments register one id. The releases have different instances afterwards, so send these steps last. */
export function* contestedIds(): Generator<Step> {
  const register = (title: string, id: string, environment: string, host: number, more: object = {}): Step => {
    const instance = { name: 'contested', id, version: '1.0.0', interfaces: { REST: `http://10.6.0.${host}:80` } };
    return onlyStatus(title, http('POST /services', { ...instance, metadata: { environment }, ...more }));
  };
  for (const id of ['a', 'b', 'c']) yield register('production registers an id', id, 'production', 3);
  for (const id of ['a', 'b']) yield register('an instance moves to staging', id, 'staging', 3);
  yield register('production takes an id of staging', 'a', 'production', 4);
  yield register('production takes its id back', 'b', 'production', 3, { lease_id: 7 });
  yield register('staging takes an id of production', 'c', 'staging', 4);
}

/** A drained instance moves into an empty environment. A difference here changes the reports, so send these steps last. */
export function* expectationAfterDrainedMove(): Generator<Step> {
  const instance = { name: 'moving', id: 'm', version: '1.0.0', interfaces: { REST: 'http://10.6.0.2:80' } };
  yield http('POST /services', { ...instance, metadata: { environment: 'staging' } });
  yield http('PATCH /services/moving/m/maintenance', { draining: true, force: true });
  yield http('PATCH /services/moving/m', { metadata: { environment: 'production' } });
  yield onlyStatus('expectation after a drained move', http('PUT /expectations/moving', { count: 1 }));
}

/** Generates registrations of many shapes, and whatever their programs and operators do next. */
export class InstanceTraffic {
  /** All instances that have ever registered, so some requests concern an instance that has gone. */
  readonly lives: Life[] = [];
  readonly #random: SimulatedRandom;
  readonly #environments: readonly string[];
  /** An update can set each of these environments. */
  readonly #moves: readonly (string | null)[];

  /** @param only the environment of all instances, or `''` if none has any. By default, the environments are mixed. */
  constructor(random: SimulatedRandom, only?: string) {
    this.#random = random;
    this.#environments = only === undefined ? environments : [only];
    this.#moves = only === undefined ? ['staging', 'prod', null] : [only || null];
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
      environment: random.pick(this.#environments) || undefined,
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
        ...someOf(random, { tags: [random.pick(tags)], environment: random.pick(this.#moves) }),
      },
    };
    const drain = { draining: random.chance(0.7), ...someOf(random, { reason: 'kernel update', force: true }, 0.25) };
    const environment = random.pick(this.#environments) || undefined;
    return random.pick([
      () =>
        unlessContested(
          life,
          environment,
          this.#register({ ...life, environment, version: random.pick(versions) }, lease),
        ),
      () => either(`PUT ${path}/heartbeat`, 'Heartbeat', lease),
      () => either('PUT /heartbeat', 'Heartbeat', { name, id, ...lease }),
      () => either('POST /heartbeats', 'Heartbeats', { instances: batch() }, {}),
      () => either(`PATCH ${path}`, 'Update', someOf(random, update, 0.7)),
      () => either(`PATCH ${path}`, 'Update', someOf(random, update, 0.7)),
      () => either(`PATCH ${path}/maintenance`, 'SetMaintenance', drain),
      () => either(`PATCH ${path}/maintenance`, 'SetGuardedMaintenance', { ...drain, min_up: random.integer(3) }),
      () => either(`PATCH ${path}/maintenance`, 'SetMaintenance', { weight: random.pick([1, 50, 100, 300]) }),
      () =>
        unlessAllDrained(
          name,
          environment,
          either(`PUT /expectations/${name}`, 'Expect', { count: random.integer(4), environment }, { name }),
        ),
      () => either(`DELETE ${path}`, 'Deregister', { ...lease, ...someOf(random, { reason: 'scaled in' }) }),
    ])();
  }
}
