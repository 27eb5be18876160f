import type { SimulatedRandom } from '../simulation/random.ts';
import type { HttpRequest } from './channels.ts';
import { furtherEnvironments, type Place, releasedEnvironments, sees, type Viewer } from './viewers.ts';

/** The name `billing-secret` begins with a name that readers see, and `shared-beta` runs only in further environments. */
export const services: readonly string[] = [
  'web',
  'billing',
  'shared-cache',
  'shared-beta',
  'billing-secret',
  'payroll',
];

export const nodes: readonly string[] = ['host-a', 'host-b', 'host-c'];

/** The other region, whose instances are copies. */
export const region = 'us';

const kinds = ['permanent', 'candidate', 'mortal', 'mover', 'consul', 'hosted', 'copy'] as const;

/** An instance between its registration and its next move. Its address and its tag occur in no other one. */
export interface Life extends Place {
  readonly kind: (typeof kinds)[number] | 'node';
  readonly id: string;
  readonly address: string;
  readonly tag: string;
  readonly version: string;
  readonly colour: string;
}

/** A write that concerns one instance. */
export interface Step {
  readonly life: Life;
  readonly request: HttpRequest;
  /** If the instance moves, this is its earlier life. */
  readonly from?: Life;
}

const pathOf = ({ name, id }: Life) => `/v1/services/${name}/${id}`;

function recordOf({ kind, name, id, version, address, tag, colour, environment }: Life) {
  return {
    name,
    id,
    version,
    interfaces: {
      REST: `http://${address}:80`,
      gRPC: `${address}:81`,
      // The MCP registry prefers the newest lease, and an instance that moves into sight keeps its old one.
      ...(kind !== 'mover' && { MCP: `http://${address}:82/mcp` }),
    },
    metadata: {
      environment,
      tags: [tag, colour],
      description: `Handles invoices for ${tag}`,
      owner: `team-${colour}`,
      region: `zone-${colour}`,
      dependencies: name === 'billing' ? [] : ['billing'],
    },
  };
}

export function serviceOf({ name, id, address, tag, colour, environment }: Life) {
  const key = furtherEnvironments.includes(environment ?? '') ? 'manifest_environment' : 'environment';
  return { ID: id, Name: name, Address: address, Port: 80, Tags: [tag, colour], Meta: { [key]: environment } };
}

const addressOfNode = (node: string) => `10.8.${nodes.indexOf(node)}.1`;

function hostedOf(life: Life, status = 'passing'): HttpRequest {
  const node = { name: life.node, address: addressOfNode(life.node ?? ''), meta: {}, version: '1.0.0' };
  const check = { id: `alive-${life.id}`, name: 'alive', notes: '', kind: 'tcp', status, output: '', of_node: false };
  const own = life.kind === 'node' ? { service: null, checks: [] } : { service: serviceOf(life), checks: [check] };
  return { method: 'PUT', path: '/v1/agent/hosted', body: { node, ...own, maintenance: null } };
}

/** The sender adds the lease of the source. */
const changeOfCopies = (items: object): HttpRequest => ({
  method: 'POST',
  path: `/v1/sources/${region}/changes`,
  body: { in_sync: true, ...items },
});

function registrationOf(life: Life): HttpRequest {
  if (life.kind === 'hosted' || life.kind === 'node') return hostedOf(life);
  if (life.kind === 'copy') return changeOfCopies({ put: [recordOf(life)] });
  if (life.kind === 'consul') {
    const Check = { CheckID: `alive-${life.id}`, TTL: '1h', Status: 'passing' };
    const path = `/v1/agent/service/register?agent=${life.address}`;
    return { method: 'PUT', path, body: { ...serviceOf(life), Check } };
  }
  const lease =
    life.kind === 'mortal'
      ? { ttl: { heartbeat_interval: 1, unhealthy_after: 3, remove_after: 6 } }
      : life.kind === 'candidate'
        ? { candidate: true, ttl: { heartbeat_interval: 100, unhealthy_after: 300, remove_after: 600 } }
        : { permanent: true };
  return { method: 'POST', path: '/v1/services', body: { ...recordOf(life), ...lease } };
}

/** Returns what a cluster with only the viewer's instances gets in place of the step, or `null` for nothing. */
export function visiblePartOf(viewer: Viewer, { life, request, from }: Step): HttpRequest | null {
  const [wasSeen, isSeen] = [sees(viewer, from ?? life), sees(viewer, life)];
  if (isSeen) return wasSeen ? request : registrationOf(life);
  return wasSeen ? { method: 'DELETE', path: pathOf(life) } : null;
}

/** Generates random writes. It also knows the texts that a response must not have. */
export class History {
  readonly lives: Life[] = [];
  readonly #listed = new Set<Life>();
  readonly #random: SimulatedRandom;

  constructor(random: SimulatedRandom) {
    this.#random = random;
  }

  /** The nodes, and one instance of each kind for each service. */
  *beginning(): Generator<Step> {
    for (const node of nodes) {
      yield this.#register({ kind: 'node', name: 'manifest-agent', node, address: addressOfNode(node) });
    }
    for (const name of services) for (const kind of kinds) yield this.#add(name, kind);
  }

  *changes(count: number): Generator<Step> {
    const random = this.#random;
    for (let made = 0; made < count; made++) {
      const changeable = [...this.#listed].filter(({ kind }) => kind !== 'mortal' && kind !== 'node');
      if (random.chance(0.3)) yield this.#add(random.pick(services), random.pick(kinds));
      else if (random.chance(0.4)) yield this.#move(random.pick(changeable.filter(({ kind }) => kind === 'mover')));
      else yield this.#change(random.pick(changeable.filter(({ kind }) => kind !== 'mover')));
    }
  }

  /** Registers an instance that each viewer sees. A watch that has sent it has sent all earlier changes. */
  fence(): Step {
    return this.#register({ kind: 'permanent', name: 'web', colour: 'blue', version: '1.0.0' });
  }

  /**
   * Returns the instances of a real host agent, which the later changes leave alone. Each service runs in staging and in
   * production, because the rules of a JWT differ between these two.
   */
  addOwn(): Life[] {
    const others = ['development', ...furtherEnvironments, ''];
    const lives = services.flatMap((name) =>
      ['staging', 'production', this.#random.pick(others) || undefined].map((environment) =>
        this.#newLife({ kind: 'hosted', name, environment }),
      ),
    );
    for (const life of lives) this.#listed.delete(life);
    return lives;
  }

  /** Returns the names and addresses that occur only in instances which the viewer does not see. */
  marksHiddenFrom(viewer: Viewer): string[] {
    const marksOf = ({ name, address, tag, node, environment = '' }: Life) => [
      ...(name === 'manifest-agent' ? [] : [name]),
      address,
      tag,
      ...(node ? [node, addressOfNode(node)] : []),
      ...(furtherEnvironments.includes(environment) ? [environment] : []),
    ];
    const known = this.lives.filter((life) => sees(viewer, life)).flatMap(marksOf);
    const text = JSON.stringify([known, viewer.rights]);
    return [...new Set(this.lives.flatMap(marksOf))].filter((mark) => !text.includes(mark));
  }

  #add(name: string, kind: (typeof kinds)[number]): Step {
    const random = this.#random;
    // Candidates without an environment take part in the election of production, so a hidden one could win it.
    const usual = kind === 'candidate' ? releasedEnvironments : [...releasedEnvironments, ''];
    const isFurther = name === 'shared-beta' || (kind !== 'mover' && random.chance(0.5));
    const environment = random.pick(isFurther ? furtherEnvironments : usual) || undefined;
    if (isFurther && kind === 'mover') return this.#register({ kind: 'permanent', name, environment });
    // The last node runs only a service that no limited reader sees.
    const node = kind !== 'hosted' ? undefined : name === 'payroll' ? nodes[2] : random.pick(nodes.slice(0, 2));
    return this.#register({ kind, name, environment, node });
  }

  #register(given: Pick<Life, 'kind' | 'name'> & Partial<Life>): Step {
    const life = this.#newLife(given);
    return { life, request: registrationOf(life) };
  }

  #newLife(given: Pick<Life, 'kind' | 'name'> & Partial<Life>): Life {
    const number = this.lives.length;
    const life = {
      id: `${given.kind === 'copy' ? region : given.kind}-${number}`,
      address: `10.7.${number}.1`,
      tag: `mark${number}x`,
      version: this.#random.pick(['1.0.0', '2.0.0']),
      colour: this.#random.pick(['blue', 'green']),
      ...given,
    };
    this.lives.push(life);
    this.#listed.add(life);
    return life;
  }

  /** An instance can enter a further environment only if it has none, and it can never leave one. */
  #move(from: Life): Step {
    const random = this.#random;
    const { kind, name, id } = from;
    if (furtherEnvironments.includes(from.environment ?? '')) return this.#add(name, 'mover');
    const targets = [...releasedEnvironments, ...(from.environment ? [''] : ['staging-east', 'development-ann'])];
    const environment = random.pick(targets.filter((each) => each !== from.environment)) || undefined;
    this.#listed.delete(from);
    const life = this.#newLife({ kind, name, id, environment });
    // Only a registration in production can take the id of another environment's instance at another address.
    const isInProduction = (environment ?? 'production') === 'production';
    if (random.chance(0.5) && isInProduction) return { life, from, request: registrationOf(life) };
    const { version, interfaces, metadata } = recordOf(life);
    const body = { version, interfaces, metadata: { ...metadata, environment: environment ?? null } };
    return { life, from, request: { method: 'PATCH', path: pathOf(life), body } };
  }

  #change(life: Life): Step {
    const random = this.#random;
    const { kind, name, id } = life;
    if (kind === 'hosted') return { life, request: hostedOf(life, random.pick(['passing', 'critical'])) };
    const ofAgent = (path: string): HttpRequest => ({ method: 'PUT', path: `/v1/agent/${path}?agent=${life.address}` });
    if (random.chance(0.3)) {
      this.#listed.delete(life);
      if (kind === 'copy') return { life, request: changeOfCopies({ remove: [{ name, id }] }) };
      if (kind === 'consul') return { life, request: ofAgent(`service/deregister/${id}`) };
      return { life, request: { method: 'DELETE', path: pathOf(life) } };
    }
    if (kind === 'consul') return { life, request: ofAgent(`check/${random.pick(['pass', 'fail'])}/alive-${id}`) };
    if (kind === 'copy') {
      return {
        life,
        request: changeOfCopies({ put: [{ ...recordOf(life), status: random.pick(['up', 'unhealthy']) }] }),
      };
    }
    const request: HttpRequest = random.chance(0.5)
      ? { method: 'PATCH', path: `${pathOf(life)}/maintenance`, body: { draining: random.chance(0.7), force: true } }
      : { method: 'PATCH', path: pathOf(life), body: { version: `1.${random.integer(9)}.0` } };
    return { life, request };
  }
}
