/** Random registrations of two services on three hosts. There are so few ids and addresses that they often meet. */

import { parseService } from '../../../../src/shared/consul/definitions.ts';
import { toHostedRegistration } from '../../../../src/shared/consul/hosted-registration.ts';
import { toRegistration } from '../../../../src/shared/consul/mapping.ts';
import type { HostedCheck } from '../../../../src/shared/model/nodes/hosted.ts';
import type { HostNode } from '../../../../src/shared/model/nodes/node-records.ts';
import { owningNodeKey } from '../../../../src/shared/replicated/access/node-limits.ts';
import { completeChecks } from '../../../../src/shared/replicated/checks/check-schemas.ts';
import { environmentKey } from '../../../../src/shared/replicated/consul/meta.ts';
import { serverKey } from '../../../../src/shared/replicated/drains/servers.ts';
import type { Environment, Metadata, Registration } from '../../../../src/shared/replicated/records.ts';
import type { SeededRandom } from '../../../consensus/transport/random-messages.ts';
import { registration, ttl } from '../../../harness/machine-driver.ts';

export const hosts = ['h1', 'h2', 'h3'] as const;

export const services = ['web', 'pay-api'] as const;

const addressOf = (host: string): string => `192.0.2.${host.slice(1)}`;

export class HostRegistrations {
  readonly #random: SeededRandom;
  /** How often each host has rebooted. */
  readonly #boots = new Map<string, number>();

  constructor(random: SeededRandom) {
    this.#random = random;
  }

  reboot(host: string): void {
    this.#boots.set(host, (this.#boots.get(host) ?? 0) + 1);
  }

  chooseEnvironment(): Environment | undefined {
    if (this.#random.boolean()) return undefined;
    return this.#random.oneOf(['production', 'staging', 'staging-qa', 'pr-1-on-staging', 'pr-1-on-staging'] as const);
  }

  /** Returns the registration of a program that uses the native API. It can be a worker or a candidate. */
  makeNative(host: string): Registration {
    const random = this.#random;
    const environment = this.chooseEnvironment();
    const metadata: Metadata = {
      ...(environment && { environment }),
      ...(random.boolean() && { min_up: 1 + random.integer(2) }),
      ...(random.boolean() && { [serverKey]: host }),
      ...(random.integer(3) === 0 && { [owningNodeKey]: random.oneOf([host, host, host.repeat(150)]) }),
      ...(random.integer(6) === 0 && { dependencies: ['ledger'] }),
    };
    const interfaces = { REST: `http://${addressOf(host)}:80` };
    const extra = random.oneOf<Partial<Registration>>([
      {},
      {},
      { candidate: true, confirms_handover: true },
      { checks: completeChecks([{ type: random.oneOf(['ttl', 'http'] as const) }], interfaces, ttl) },
    ]);
    const id = random.oneOf(['b-0', 'b-1', 'b-2', 'eu-0']);
    return { ...registration(random.oneOf(services), id, metadata), interfaces, ...extra };
  }

  /** Returns what the agent of a host registers, for a service or for the node itself. */
  makeHosted(host: string, subject: 'service' | 'node'): Registration {
    const node: HostNode = { name: host, address: addressOf(host), meta: {}, version: '1.0.0' };
    const kind = this.#random.oneOf(['http', 'http', 'ttl'] as const);
    const check: HostedCheck = { id: 'own', name: '', notes: '', output: '', of_node: false, status: 'passing', kind };
    const { body, own } = toHostedRegistration({
      node,
      service: subject === 'service' ? this.#defineService('production') : null,
      checks: subject === 'service' && this.#random.boolean() ? [check] : [],
      maintenance: null,
      claim: { id: `boot-${this.#boots.get(host) ?? 0}` },
    });
    const { name, id, version, interfaces, metadata } = body;
    return { name, id, version, interfaces, metadata, ...own, permanent: true };
  }

  /** Returns what a member registers for a client of Consul's API. */
  makeConsul(host: string): Registration {
    const { body, compat } = toRegistration(parseService(this.#defineService('prod'), host, addressOf(host)));
    // Release 0.5.0 stored an instance with `prod` in its `Meta` without an environment.
    const { environment: _environment, ...withoutEnvironment } = body.metadata;
    const metadata = compat.consul.meta.environment === 'prod' ? withoutEnvironment : body.metadata;
    const external = this.#random.integer(8) === 0 && { external: { meta: {} } };
    return {
      ...registration(body.name, body.id, metadata),
      interfaces: body.interfaces,
      permanent: true,
      compat: { consul: { ...compat.consul, ...external } },
    };
  }

  #defineService(production: 'prod' | 'production'): Record<string, unknown> {
    const random = this.#random;
    const environment = random.oneOf([{}, {}, { environment: production }, { [environmentKey]: 'pr-1-on-staging' }]);
    const Name = random.oneOf(['web', 'web', 'pay-api', 'pay_api']);
    const Meta = { min_up: random.oneOf(['1', '2']), ...environment };
    return { Name, ID: `${Name}-${random.integer(2)}`, Port: 80, Meta };
  }
}
