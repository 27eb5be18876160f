import { expect } from 'vitest';
import { toHostedRegistration } from '../../../../src/shared/consul/hosted-registration.ts';
import { shortfallText } from '../../../../src/shared/model/drains/refusal.ts';
import type { HostedCheck } from '../../../../src/shared/model/nodes/hosted.ts';
import { completeChecks } from '../../../../src/shared/replicated/checks/check-schemas.ts';
import type { RestartRun } from '../../../../src/shared/replicated/drains/runs.ts';
import type { ApplyOutcome, Command, CommandResult, Instance } from '../../../../src/shared/replicated/machine.ts';
import { agentService } from '../../../../src/shared/replicated/nodes/nodes.ts';
import type { MaintenanceUpdate, Registration } from '../../../../src/shared/replicated/records.ts';
import type { RegistryLimits } from '../../../../src/state/registry/memories.ts';
import { entry, hashOf, MachineDriver, registration, throughSnapshot } from '../../../harness/machine-driver.ts';

type Update = Omit<MaintenanceUpdate, 'name' | 'id'> & { readonly within?: readonly string[] };

/** Drives the service `web` with `min_up: 2`. Each command must have the same effect on a state from a snapshot. */
export class DrainDriver extends MachineDriver {
  readonly #limits: Partial<RegistryLimits>;

  constructor(featureLevel = 11, limits: Partial<RegistryLimits> = {}) {
    super(limits);
    this.#limits = limits;
    super.apply({ type: 'open-term', term: 1, coldStart: false, featureLevel });
    for (const n of [1, 2, 3]) this.start(`web-${n}`, n);
  }

  override apply(command: Command): ApplyOutcome {
    const restored = throughSnapshot(this.state, this.#limits);
    const index = this.state.appliedIndex + 1;
    restored.apply(index, entry(`at-${index}`, command, { wallMs: this.wallMs, leaseMs: this.leaseMs }));
    const outcome = super.apply(command, `at-${index}`);
    expect(hashOf(restored)).toBe(hashOf(this.state));
    return outcome;
  }

  start(id: string, host: number, leaseId?: number): Instance {
    const interfaces = { REST: `http://192.0.2.${host}:80` };
    return this.#add({ ...registration('web', id, { min_up: 2 }), interfaces }, leaseId);
  }

  /** Registers an instance that sends no heartbeats, a second after the previous command. */
  startProbed(id: string, host: number): Instance {
    const own = { ...registration('web', id), interfaces: { REST: `http://192.0.2.${host}:80` } };
    this.wallMs += 1_000;
    return this.#add({ ...own, checks: completeChecks([{ type: 'http' }], own.interfaces, own.ttl) });
  }

  /** Registers `web` as the agent of the node h1 does, with a check whose initial status is `passing`. */
  host(boot: string, what: 'web' | 'node' = 'web', more: Partial<HostedCheck> = {}): Instance {
    const check = { id: 'http', name: 'HTTP', notes: '', kind: 'http', status: 'passing', output: '' } as const;
    const { body, own } = toHostedRegistration({
      node: { name: 'h1', address: '192.0.2.9', meta: {}, version: '1.0.0' },
      service: what === 'web' ? { Name: 'web', Port: 80 } : null,
      checks: what === 'web' ? [{ ...check, of_node: false, interval: 10, timeout: 2, ...more }] : [],
      maintenance: null,
      claim: { id: boot },
    });
    const { name, id, version, interfaces, metadata } = body;
    return this.#add({ name, id, version, interfaces, metadata, ...own });
  }

  /** Returns "accepted", or why the request was refused. */
  set(id: string, update: Update): string {
    return textOf(this.apply({ type: 'set-maintenance', name: 'web', id, ...update }).result);
  }

  setNode(update: Update & { readonly draining: boolean }, node = 'h1'): string {
    const services = [{ name: 'web' }, { name: agentService }];
    return textOf(this.apply({ type: 'set-node-maintenance', node, services, ...update }).result);
  }

  web(id: string): Instance {
    const instance = this.state.catalog.find('web', id);
    if (!instance) throw new Error(`${id} is not listed.`);
    return instance;
  }

  drains(id: string): boolean {
    return this.web(id).maintenance?.draining === true;
  }

  #add(added: Registration, leaseId?: number): Instance {
    const { result } = this.apply({ type: 'register', registration: added, validateDependencies: false, leaseId });
    if (result.type !== 'registered') throw new Error(`The registration ended as '${result.type}'.`);
    return this.lease(result.result.lease_id);
  }
}

export function ofRun(id: string, more: Omit<RestartRun, 'id'> = {}): Update & { readonly draining: boolean } {
  return { draining: more.step !== 'cancel', restart: true, run: { id, ...more } };
}

export function endOf(id: string): Update & { readonly draining: boolean } {
  return { ...ofRun(id), draining: false };
}

function textOf(result: CommandResult): string {
  if (result.type !== 'refused') return 'accepted';
  return result.code === 'too_few_instances' ? shortfallText(result.details) : result.code;
}
