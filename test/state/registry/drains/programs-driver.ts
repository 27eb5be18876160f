import { parseService } from '../../../../src/shared/consul/definitions.ts';
import { toHostedRegistration } from '../../../../src/shared/consul/hosted-registration.ts';
import { toRegistration } from '../../../../src/shared/consul/mapping.ts';
import { nativeId } from '../../../../src/shared/model/consul/native-names.ts';
import type { HostedCheck } from '../../../../src/shared/model/nodes/hosted.ts';
import { completeChecks } from '../../../../src/shared/replicated/checks/check-schemas.ts';
import { latestLevel } from '../../../../src/shared/replicated/feature-levels.ts';
import type { Instance } from '../../../../src/shared/replicated/machine.ts';
import { replacingTargets, sameTargets } from '../../../../src/shared/replicated/nodes/hosted-checks.ts';
import type { Registration } from '../../../../src/shared/replicated/records.ts';

import { registration } from '../../../harness/machine-driver.ts';
import { DrainDriver } from './drain-driver.ts';

export const [drain, undo] = [{ draining: true }, { draining: false }];

export type Way = 'an agent' | 'a member';

/** How a registration differs from that of a program which has no check, and registers the address of its node. */
export interface Variant {
  readonly Address?: string;
  readonly Port?: number;
  readonly Tags?: readonly string[];
  readonly Meta?: Readonly<Record<string, string>>;
  /** The target of an HTTP check, or `ttl`. */
  readonly check?: string;
  /** The header `Host` of that check. Only a member sees it. */
  readonly vhost?: string;
  /** Whether the agent has other targets at this address. */
  readonly isMarked?: boolean;
  /** This field says whether the agent has `one_id_per_address`. */
  readonly isReplacing?: boolean;
  /** Whether the id comes from `catalog/register`, which only a member has. */
  readonly isExternal?: boolean;
  readonly status?: HostedCheck['status'];
  readonly maintenance?: string;
}

/** The first letter of an id names its node. The minimum is 1, and each registration takes a second. */
export class Programs extends DrainDriver {
  /** An agent of 0.7.0 does not compare the ids at an address. */
  comparesIds = true;
  readonly #way: Way;

  constructor(way: Way, featureLevel = latestLevel) {
    super(featureLevel);
    this.#way = way;
    for (const n of [1, 2, 3]) this.apply({ type: 'deregister', name: 'web', id: `web-${n}`, leaseId: null });
  }

  add(ids: string, variant: Variant = {}): this {
    for (const id of ids.split(' ')) {
      this.addUnconfirmed(id, variant);
      if (this.#way === 'an agent')
        this.apply({ type: 'heartbeats', leaseIds: this.listed.map((each) => each.leaseId) });
    }
    return this;
  }

  /** Registers an id, for which the agent has sent no heartbeat yet. */
  addUnconfirmed(id: string, variant: Variant): void {
    this.wallMs += 1_000;
    this.apply({ type: 'register', registration: this.#registrationOf(id, variant), validateDependencies: false });
  }

  stop(id: string, reason?: string): void {
    this.apply({ type: 'deregister', name: 'web', id: keyOf(id), leaseId: null, ...(reason && { reason }) });
  }

  change(id: string, update: Parameters<DrainDriver['set']>[1]): string {
    return this.set(keyOf(id), update);
  }

  maintain(id: string, draining: boolean): string {
    const isApart = draining || this.#way === 'an agent';
    const why = isApart ? { holder: 'maintenance', ...(draining && { reason: 'disk' }) } : {};
    return this.change(id, { draining, ...why });
  }

  get listed(): Instance[] {
    return [...(this.state.catalog.service('web')?.headers() ?? [])].map((each) => this.web(each.registration.id));
  }

  get drained(): string {
    const drained = this.listed.filter(({ maintenance }) => maintenance?.draining);
    return drained.map((each) => each.registration.compat?.consul.id).join(' ');
  }

  /** The agent marks each id but the first of its node. */
  #markOfFurtherId(id: string): string | undefined {
    const first = this.listed.find(({ registration }) => registration.compat?.consul.agent === id.charAt(0));
    return this.comparesIds && first && first.registration.id !== keyOf(id) ? sameTargets : undefined;
  }

  #registrationOf(
    id: string,
    { check, vhost, isMarked, isReplacing, isExternal, status = 'passing', maintenance, ...given }: Variant,
  ): Registration {
    const node = { name: id.charAt(0), address: `192.0.2.${id.charCodeAt(0) - 96}`, meta: {}, version: '1.0.0' };
    const service = { Name: 'web', ID: id, Port: 80, ...given, Meta: { min_up: '1', ...given.Meta } };
    if (this.#way === 'an agent') {
      const pace = check === 'ttl' ? ({ kind: 'ttl', timeout: 1 } as const) : ({ kind: 'http', timeout: 2 } as const);
      const checks = check
        ? [{ id: `service:${id}`, name: '', notes: '', output: '', of_node: false, status, ...pace }]
        : [];
      const alike = isReplacing ? replacingTargets : this.#markOfFurtherId(id);
      const check_targets = isMarked ? check?.replace(/\W/g, '') : alike;
      const { body, own } = toHostedRegistration({ node, service, checks, check_targets, maintenance });
      const { name, version, interfaces, metadata } = body;
      return { name, id: body.id, version, interfaces, metadata, ...own, permanent: true };
    }
    const probe = { HTTP: check, Interval: '1s', ...(vhost && { Header: { Host: [vhost] } }) };
    const Check = check && { Status: status, ...(check === 'ttl' ? { TTL: '10s' } : probe) };
    const { body, compat } = toRegistration(parseService({ ...service, Check }, node.name, node.address));
    const { interfaces, metadata } = body;
    const plain = { ...registration('web', body.id), interfaces, metadata };
    return {
      ...plain,
      ...(check && { checks: completeChecks(body.checks ?? [], interfaces, plain.ttl) }),
      permanent: true,
      compat: isExternal ? { consul: { ...compat.consul, external: { meta: {} } } } : compat,
    };
  }
}

export const keyOf = (id: string): string => nativeId(id.charAt(0), id);
