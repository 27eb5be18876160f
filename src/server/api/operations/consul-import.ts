/**
 * This file stores the instances that `import consul` sends. Each copy has an `ImportMark`, and an import changes only
 * what that mark claims. So it never overwrites what a program, a host agent or an operator has done in Manifest.
 */

import { isLoopback } from '../../../shared/base/loopback.ts';
import { longStep, slice } from '../../../shared/base/slices.ts';
import { defaultReason } from '../../../shared/consul/agent-api.ts';
import { type CheckDefinition, type ConsulDefinition, parseService } from '../../../shared/consul/definitions.ts';
import { invalid } from '../../../shared/consul/fields.ts';
import {
  agentAt,
  type ImportRequest,
  type ImportResult,
  type InstanceCopy,
} from '../../../shared/consul/import-requests.ts';
import { standInNotes } from '../../../shared/consul/imported.ts';
import { scopeOfService } from '../../../shared/consul/members-alias.ts';
import { refusalOutsideNode } from '../../../shared/model/access/node-errors.ts';
import { asOutput } from '../../../shared/model/checks/probe-results.ts';
import type { ListingView } from '../../../shared/model/consul/compat-service.ts';
import { shownService } from '../../../shared/model/consul/shown-service.ts';
import type { ServedOptions } from '../../../shared/model/service.ts';
import {
  type ConsulService,
  importMarkOf,
  isCopyOfNode,
  nodeOf,
  withImportMark,
} from '../../../shared/replicated/consul/compat.ts';
import { environmentIn } from '../../../shared/replicated/consul/meta.ts';
import { RegistryError } from '../../../shared/replicated/errors.ts';
import type { Instance } from '../../../shared/replicated/machine.ts';
import { isHidden } from '../access/hidden-instances.ts';
import type { CompatOptions } from '../api-options.ts';
import { statusOf } from '../error-table.ts';
import { ofMember, type Permissions, type Services } from '../operation-context.ts';
import { ConsulAgent } from './consul-agent.ts';
import { ImportedInstances } from './imported-instances.ts';

/** A new instance has only this check until its maintenance is set, so that it gets no traffic in between. */
const holdingCheck = (serviceId: string): CheckDefinition => ({
  check: { id: `import:${serviceId}`, type: 'ttl', timeout: 3_600 },
  name: 'Import',
  notes: '',
  status: 'critical',
});

const originalsView: ListingView<readonly Instance[]> = {
  key: 'instances that are no copies',
  *make(instances) {
    if (slice.isOver(longStep)) yield;
    return instances.filter(({ registration: { source, compat } }) => !source && !isCopy(compat?.consul));
  },
  // The cache can keep instances alive that the registry has replaced.
  bytesOf: ({ length }) => 8 + 2_000 * length,
};

/** Carries out one request of an import. */
export class ConsulImport {
  readonly #services: Services;
  readonly #compat: CompatOptions;
  readonly #options: ServedOptions;
  readonly #caller: Permissions;
  readonly #imported: ImportedInstances;
  readonly #originals = new Map<string, Promise<readonly Instance[]>>();

  /** @throws RegistryError `forbidden` for the token of a node, because the copies belong to no host agent */
  constructor(services: Services, options: ServedOptions, caller: Permissions) {
    const refusal = options.onNode?.isOfToken && refusalOutsideNode(options.onNode, 'node', undefined);
    if (refusal) throw refusal;
    this.#services = services;
    this.#compat = ofMember(services.compat);
    // One key cannot stand for the many writes of a request.
    this.#options = { ...options, idempotencyKey: undefined };
    this.#caller = caller;
    this.#imported = new ImportedInstances(this.#compat.keys, this.#options);
  }

  /** @throws RegistryError for a failure that concerns more than one instance, after all work has ended */
  async run(request: ImportRequest): Promise<ImportResult[]> {
    const outcomes = await Promise.allSettled(request.instances.map((each) => this.#resultOf(each, request)));
    await this.#imported.save();
    const results = outcomes.map((outcome) => {
      if (outcome.status === 'rejected') throw outcome.reason;
      return outcome.value;
    });
    if (results.some(({ result }) => result === 'forbidden')) await this.#caller.confirmRights();
    return results;
  }

  async #resultOf(copy: InstanceCopy, request: ImportRequest): Promise<ImportResult> {
    try {
      return { result: await this.#copy(copy, request) };
    } catch (error) {
      if (!(error instanceof RegistryError) || (error.code !== 'not_found' && !isAboutInstance(error))) throw error;
      const check = error instanceof RefusedCheckError ? error.check : undefined;
      return { result: error.code === 'forbidden' ? 'forbidden' : 'invalid', message: error.message, check };
    }
  }

  async #copy(copy: InstanceCopy, { dry_run: isDryRun, overwrite }: ImportRequest): Promise<ImportResult['result']> {
    const { node } = copy;
    if (!/^[\w.:-]{1,253}$/.test(node.address)) throw invalid('The node has no valid address. Correct it in Consul.');
    const wanted = parseService(copy.service, agentAt(node.address, this.#compat), node.address);
    const agent = new ConsulAgent(this.#services, this.#compat.service, wanted.agent, this.#options, this.#caller);
    const listed = await agent.find(wanted.id);
    if (listed && !isCopy(listed.registration.compat?.consul)) return 'moved';
    const hasMoved = (await this.#originalsOf(wanted.name)).some((each) => isSameProcess(each, wanted, node));
    const wasCopied = await this.#imported.has(copy, wanted.id);
    if (wasCopied && !listed && !hasMoved && !overwrite) return 'deregistered';
    if (hasMoved || copy.is_node_down) {
      // The copy of a failed node must come back when the node does.
      if (listed && !isDryRun && !hasMoved) await this.#imported.delete(copy, wanted.id);
      if (listed && !isDryRun) await agent.remove(listed, listed.leaseId);
      return hasMoved ? 'moved' : 'node_down';
    }
    if (isDryRun) return 'copied';
    await this.#write(agent, wanted, copy, listed);
    if (!wasCopied) this.#imported.add(copy, wanted.id);
    return 'copied';
  }

  /** Returns the instances of a service that were registered in Manifest. Call it after a read that has caught up. */
  #originalsOf(name: string): Promise<readonly Instance[]> {
    const read = async () => {
      const options = { ...this.#options, consistency: 'stale', reserve: undefined } as const;
      const { value } = await this.#compat.service.listing(scopeOfService(name), originalsView, options);
      return value.filter(({ registration }) => !isHidden(registration, this.#caller.identity));
    };
    const originals = this.#originals.get(name) ?? read();
    this.#originals.set(name, originals);
    return originals;
  }

  async #write(
    agent: ConsulAgent,
    wanted: ConsulDefinition,
    { node, maintenance }: InstanceCopy,
    listed: Instance | undefined,
  ): Promise<void> {
    const register = async (service: ConsulDefinition, reason: string | undefined) => {
      let written: ConsulDefinition | null = null;
      const change = (before: ConsulDefinition | null) => {
        written = copyOver(before, service, node, reason);
        return written;
      };
      await agent.registerAs(service, change).catch((error: unknown) => {
        throw RefusedCheckError.from(error, written);
      });
    };
    const plan = maintenancePlan(listed, maintenance === null ? undefined : asOutput(maintenance || defaultReason));
    if (plan.begins !== undefined) {
      if (!listed) await register({ ...wanted, checks: [holdingCheck(wanted.id)] }, undefined);
      // The maintenance has begun in Consul already, so the guard must not refuse it.
      await agent.drain(wanted.id, plan.begins, true);
    }
    await register(wanted, plan.marks);
    if (listed) await this.#copyStatus(agent, wanted);
    if (!plan.ends) return;
    await agent.drain(wanted.id, null);
    await register(wanted, undefined);
  }

  /** A registration does not change the status of a check that was there before. */
  async #copyStatus(agent: ConsulAgent, { id: serviceId, checks }: ConsulDefinition): Promise<void> {
    const standIn = checks.find(({ check }) => check.type === 'ttl');
    if (!standIn) return;
    const { registration } = (await agent.find(serviceId)) ?? {};
    const check = standIn.check.id;
    if (!registration || !importMarkOf(registration.compat?.consul)?.checks.includes(check)) return;
    if (!registration.checks?.some(({ id }) => id === check)) return;
    const { name, id } = registration;
    const options = this.#caller.optionsFor(name, this.#options);
    await this.#compat.service.setCheck({ name, id, check, status: standIn.status, output: '' }, options);
  }
}

/** A stored copy can lack the mark. If it has a copied status, it would become critical unless the import takes it over. */
function isCopy(service: Pick<ConsulService, 'others' | 'checks'> | undefined): boolean {
  if (!service) return false;
  return importMarkOf(service) !== undefined || service.checks.some(({ notes }) => notes.startsWith(standInNotes));
}

function isAboutInstance(error: RegistryError): boolean {
  const { http } = statusOf(error);
  return http < 500 && http !== 401 && http !== 429;
}

/** The registry names a refused check by its position, which the sender of the import does not know. */
class RefusedCheckError extends RegistryError {
  check = '';

  static from(error: unknown, written: ConsulDefinition | null): unknown {
    if (!(error instanceof RegistryError)) return error;
    const [, position, problem] = /^checks\.(\d+)\.(.*)/s.exec(error.message) ?? [];
    const check = written?.checks[Number(position)]?.check.id;
    if (check === undefined) return error;
    return Object.assign(new RefusedCheckError(error.code, `Its ${problem}`), { check });
  }
}

/** Returns whether an instance of Manifest is the process that Consul lists: it has the same id on the same node, or the same port. */
function isSameProcess(original: Instance, wanted: ConsulDefinition, node: InstanceCopy['node']): boolean {
  const shown = shownService(original);
  if (!shown) return false;
  if (shown.id === wanted.id && shown.others.Node && isCopyOfNode(node, nodeOf(shown))) return true;
  const environments = [original.registration.metadata.environment, environmentIn(wanted.meta)];
  const [own, other] = environments.map((each) => each ?? 'production');
  const hasEndpoint = wanted.port > 0 && !isLoopback(wanted.address);
  return hasEndpoint && shown.address === wanted.address && shown.port === wanted.port && own === other;
}

/** Returns the new copy, in which each check that was added, taken over or removed in Manifest stays as it is. */
function copyOver(
  before: ConsulDefinition | null,
  wanted: ConsulDefinition,
  node: InstanceCopy['node'],
  maintenance: string | undefined,
): ConsulDefinition | null {
  // A program has registered the instance since the import has read it.
  if (before && !isCopy(before)) return null;
  const listed = before?.checks ?? [];
  const claimed = importMarkOf(before)?.checks ?? listed.map(({ check }) => check.id);
  const foreign = listed.filter(({ check }) => !claimed.includes(check.id));
  // An instance can have only one TTL check.
  const own = wanted.checks.filter(({ check: { id, type } }) =>
    foreign.every(({ check }) => check.id !== id && !(check.type === 'ttl' && type === 'ttl')),
  );
  const isRemoved = (id: string) => claimed.includes(id) && !listed.some(({ check }) => check.id === id);
  const checks = [...own.filter(({ check }) => !isRemoved(check.id)), ...foreign];
  const mark = { node, checks: own.map(({ check }) => check.id), ...(maintenance && { maintenance }) };
  return withImportMark({ ...wanted, checks }, mark);
}

interface MaintenancePlan {
  /** The reason of the maintenance that the import must begin. */
  readonly begins?: string | undefined;
  readonly ends?: boolean;
  /** The reason for the mark. */
  readonly marks: string | undefined;
}

/** An import follows only the changes of Consul's maintenance, and ends only a drain that it holds alone. */
function maintenancePlan(listed: Instance | undefined, inConsul: string | undefined): MaintenancePlan {
  const copied = importMarkOf(listed?.registration.compat?.consul)?.maintenance;
  const { reason, holders } = listed?.maintenance ?? {};
  const isOwn = reason !== undefined && (reason === copied || reason === inConsul);
  if (inConsul === undefined) return isOwn ? { ends: !holders, marks: copied } : { marks: undefined };
  if (reason !== undefined) return { marks: isOwn ? reason : undefined };
  // A maintenance that was copied and has ended was ended in Manifest.
  return inConsul === copied ? { marks: copied } : { begins: inConsul, marks: inConsul };
}
