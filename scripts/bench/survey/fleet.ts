/** The instances of a surveyed registry. The rows take their expected results from here, and never from a response. */

import type { Environment, RegistrationBody } from '../../../src/shared/replicated/records.ts';
import { addressOfMachine } from '../load/connections.ts';

export interface Seeded {
  readonly id: string;
  readonly service: string;
  readonly dependency: string | undefined;
  readonly environment: Environment | undefined;
  readonly node: string;
  readonly rack: string;
  readonly address: string;
  readonly port: number;
  readonly isCritical: boolean;
  readonly version: string;
}

export const shapes = {
  external: "external nodes, registered with Consul's catalog/register",
  addresses: 'native instances, whose nodes are only addresses',
  agents: 'the registrations of host agents',
  environments: 'native instances, with each service in production, staging, QA and a preview',
} as const;

export type Shape = keyof typeof shapes;

/** Each service and each node has this many instances, and each rack has this many nodes. */
export const groupSize = 10;

/** A smaller fleet would lack the instances that the rows ask for. */
export const smallestFleet = 1_000;

const padded = (prefix: string, number: number): string => `${prefix}-${String(number).padStart(6, '0')}`;

/** The rows read the service and the node of this instance. Two other services depend on its service. */
const chosenNumber = 403;

/** These instances belong to one service of production, which is neither the chosen service nor on the chosen node. */
const criticalNumbers = [600, 601, 602];

export class Fleet {
  readonly shape: Shape;
  readonly size: number;
  readonly all: readonly Seeded[];
  /** The instances that a caller without an environment reaches. */
  readonly production: readonly Seeded[];
  readonly chosen: Seeded;
  readonly ofService: readonly Seeded[];
  readonly critical: readonly Seeded[];
  readonly failingService: string;
  /** The instances that depend on the chosen service. */
  readonly dependents: readonly Seeded[];
  /** This filter selects production if the fleet has other environments, which a list would include. */
  readonly inProduction: { readonly environment?: 'production' };
  /** There are as many keys as instances, in ten folders. */
  readonly keys: readonly string[];

  constructor(shape: Shape, size: number) {
    this.shape = shape;
    this.size = size;
    this.all = Array.from({ length: size }, (_, number) => this.#instance(number));
    this.production = this.all.filter(({ environment = 'production' }) => environment === 'production');
    this.chosen = this.#instance(chosenNumber);
    this.ofService = this.sharing('service');
    this.critical = this.all.filter(({ isCritical }) => isCritical);
    this.failingService = this.critical[0]?.service ?? '';
    this.dependents = this.production.filter(({ dependency }) => dependency === this.chosen.service);
    this.inProduction = shape === 'environments' ? { environment: 'production' } : {};
    this.keys = this.all.map((_, number) => `app/${padded('folder', number % groupSize)}/${padded('key', number)}`);
  }

  /** Returns the instances that have the same service, node or rack as the chosen instance. */
  sharing(field: 'service' | 'node' | 'rack', among = this.production): readonly Seeded[] {
    return among.filter((each) => each[field] === this.chosen[field]);
  }

  /** Returns a new version of an instance that has nothing in common with the chosen one, and that no row expects. */
  unrelated(round: number): Seeded {
    const address = addressOfMachine(60_000);
    return {
      ...this.chosen,
      id: 'changing-1',
      service: 'changing',
      dependency: undefined,
      node: this.hasNodes ? 'changing' : address,
      rack: 'changing',
      address,
      version: `1.0.${round}`,
    };
  }

  /** Whether the nodes have names and meta. Otherwise a node is only an address. */
  get hasNodes(): boolean {
    return this.shape === 'external' || this.shape === 'agents';
  }

  #instance(number: number): Seeded {
    const group = Math.floor(number / groupSize);
    const machine = Math.floor(group / groupSize) * groupSize + (number % groupSize);
    const environments: readonly (Environment | undefined)[] =
      this.shape === 'environments'
        ? ['production', 'staging', 'staging-qa', `pr-${group % 40}-on-staging`]
        : [undefined];
    const service = Math.floor(group / environments.length);
    const address = addressOfMachine(machine);
    return {
      id: padded('instance', number),
      service: padded('service', service),
      dependency: service > 0 ? padded('service', service >> 1) : undefined,
      environment: environments[group % environments.length],
      node: this.hasNodes ? padded('host', machine) : address,
      rack: padded('rack', Math.floor(machine / groupSize)),
      address,
      port: 9_000 + (group % groupSize),
      isCritical: criticalNumbers.includes(number),
      version: '1.0.0',
    };
  }
}

export function nativeBodyOf({
  service,
  id,
  version,
  address,
  port,
  dependency,
  environment,
}: Seeded): RegistrationBody {
  return {
    name: service,
    id,
    version,
    interfaces: { REST: `http://${address}:${port}` },
    metadata: { tags: ['fleet'], dependencies: dependency ? [dependency] : [], ...(environment && { environment }) },
  };
}
