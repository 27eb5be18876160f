import { unknown } from '../../../shared/consul/agent-api.ts';
import { type Copy, copyView, scopeOfCopy } from '../../../shared/consul/copy-view.ts';
import { type CheckDefinition, type ConsulDefinition, withChecks } from '../../../shared/consul/definitions.ts';
import { isRegisteredAs, toHostedRegistration } from '../../../shared/consul/hosted-registration.ts';
import { keepingUpdates, toDefinition, toRegistration } from '../../../shared/consul/mapping.ts';
import { nodeView, scopeOfNode } from '../../../shared/consul/node-view.ts';
import { hiddenInstance } from '../../../shared/model/access/limited-reads.ts';
import { refusalOutsideNode } from '../../../shared/model/access/node-errors.ts';
import type { CompatService } from '../../../shared/model/consul/compat-service.ts';
import { isRestart } from '../../../shared/model/drains/drained-instance.ts';
import { environmentRefusalError, outsideEnvironments } from '../../../shared/model/environment-errors.ts';
import type { HostedCheck, HostedInstance, HostedResult } from '../../../shared/model/nodes/hosted.ts';
import { agentResumed, isStored } from '../../../shared/model/nodes/hosted-results.ts';
import { isOvertaken, maxAttempts } from '../../../shared/model/overtaken.ts';
import type { ServedOptions } from '../../../shared/model/service.ts';
import { ownedBySource } from '../../../shared/model/sources/source-errors.ts';
import { crossingOf } from '../../../shared/replicated/access/environments.ts';
import { type CheckResult, maxChecks } from '../../../shared/replicated/checks/checks.ts';
import { isInMaintenance } from '../../../shared/replicated/conditions.ts';
import { consulKey, importMarkOf, withImportMark } from '../../../shared/replicated/consul/compat.ts';
import { environmentIn } from '../../../shared/replicated/consul/meta.ts';
import { displacesPreview, refusalOfMove } from '../../../shared/replicated/environment-refusals.ts';
import { RegistryError } from '../../../shared/replicated/errors.ts';
import type { Instance } from '../../../shared/replicated/machine.ts';
import { agentCheckId } from '../../../shared/replicated/nodes/nodes.ts';
import { isHosted, refuseHosted } from '../../../shared/replicated/owners.ts';
import type { InstanceKey } from '../../../shared/replicated/queries/catalog-queries.ts';
import type { Registration } from '../../../shared/replicated/records.ts';
import { isHidden } from '../access/hidden-instances.ts';
import { renewOne } from '../heartbeats.ts';
import { instancesOfNode, isUpWithoutAgent } from '../nodes/belongings.ts';
import { beginMaintenance } from '../nodes/hosted-maintenance.ts';
import { findNode, leaseToReplace, refuseTakenName, requireDeadNode } from '../nodes/node-names.ts';
import type { Permissions, Services } from '../operation-context.ts';
import { removeReplacedCopy } from './replaced-copies.ts';

/** The parts of a registration that decide whether it takes its id from a preview. */
interface Claim extends Pick<Registration, 'id' | 'metadata'> {
  readonly consulName: string;
}

type Change = (service: ConsulDefinition) => ConsulDefinition;

/** Carries out the writes of one client of Consul's API. The client's ids find only the instances of its own agent. */
export class ConsulAgent {
  readonly #services: Services;
  readonly #compat: CompatService;
  readonly #agent: string;
  readonly #options: ServedOptions;
  readonly #caller: Permissions;

  /** @throws RegistryError `forbidden` for the token of another node, even if the request would write nothing */
  constructor(services: Services, compat: CompatService, agent: string, options: ServedOptions, caller: Permissions) {
    const refusal = refusalOutsideNode(options.onNode, 'node', agent || undefined);
    if (refusal) throw refusal;
    this.#services = services;
    this.#compat = compat;
    this.#agent = agent;
    this.#options = options;
    this.#caller = caller;
  }

  /**
   * @param keepsChecks whether checks of the earlier registration stay if the new one does not have them
   * @param complete adds what the service gets from its external node
   */
  register(service: ConsulDefinition, keepsChecks: boolean, complete: Change = (each) => each): Promise<void> {
    // An instance can have only one TTL check. If an earlier TTL check with another id stayed, every registration would fail.
    const isReplaced = ({ check }: CheckDefinition) =>
      check.type === 'ttl' && service.checks.some((each) => each.check.type === 'ttl' && each.check.id !== check.id);
    const change = (before: ConsulDefinition | null): ConsulDefinition => {
      // The checks of an imported copy only imitate those in Consul, and no import would keep them current.
      const isOwn =
        !importMarkOf(before) && !displacesPreview(environmentIn(before?.meta), environmentIn(service.meta));
      const inherits = keepsChecks && isOwn;
      const kept = inherits ? (before?.checks.filter((each) => !each.ofNode && !isReplaced(each)) ?? []) : [];
      return complete(withChecks({ ...service, checks: kept }, service.checks));
    };
    return this.registerAs(service, change);
  }

  /** Registers what `change` makes of the listed service. It writes nothing if `change` returns `null`. */
  registerAs(
    service: ConsulDefinition,
    change: (before: ConsulDefinition | null) => ConsulDefinition | null,
  ): Promise<void> {
    return this.#change('service', service.id, change, { ...toRegistration(service).body, consulName: service.name });
  }

  /** @throws RegistryError if the caller must not change the service */
  find(id: string): Promise<Instance | undefined> {
    return this.#find('service', id);
  }

  /** Changes a service if it is registered, and returns whether it is. */
  async update(id: string, change: Change): Promise<boolean> {
    let isListed = false;
    await this.#change('service', id, (before) => {
      isListed = before !== null;
      return before && change(before);
    });
    return isListed;
  }

  /** Makes an instance of a host agent as the agent describes it, and writes only what differs. */
  async host(hosted: HostedInstance): Promise<HostedResult> {
    const wanted = toHostedRegistration(hosted);
    const { agent, id: serviceId, name: consulName } = wanted.own.compat.consul;
    // A caller without the right learns nothing about the instances and nodes.
    this.#allowedName(wanted.body, consulName, undefined);
    const findHolder = () => findNode(this.#compat, hosted.node.name, this.#options);
    const claim = { ...wanted.body, consulName };
    const finding = this.#find('service', serviceId, this.#options, agent, claim);
    const [before, holder] = await Promise.all([finding, hosted.service ? findHolder() : finding]);
    refuseTakenName(hosted, holder, this.#services.registry, this.#caller.identity);
    const [name, id] = [this.#allowedName(wanted.body, consulName, before), wanted.body.id];
    // A repeated request must compare again, and not get the results of the first request's writes.
    const options = { ...this.#optionsFor(name), idempotencyKey: undefined };
    let instance = before;
    if (!before || !isRegisteredAs(before, wanted)) {
      const isRenamed = before !== undefined && before.registration.name !== name;
      if (isRenamed && !isHosted(before.registration)) refuseMove(before, wanted.body);
      const body = { ...wanted.body, name, ...(before && !isRenamed && leaseToReplace(hosted, before)) };
      try {
        await this.#compat.registerHosted({ ...wanted, body }, options);
      } catch (error) {
        await this.#explainRefusal(error, 'service', serviceId, agent);
        // If another agent has won the name since the read, the refusal must name that agent.
        if (hasCode(error, 'lease_mismatch'))
          refuseTakenName(hosted, await findHolder(), this.#services.registry, this.#caller.identity);
        throw error;
      }
      if (isRenamed) await this.remove(before);
      // This member has applied its own write, so it need not ask the leader.
      instance = await this.#compat.find(consulKey(agent, 'service', serviceId), { ...options, consistency: 'stale' });
    }
    if (!instance) throw unknown('service', serviceId);
    const drain_refusal = await this.#report(instance, hosted, options);
    // The copy is removed last, so that the service is never missing.
    if (hosted.service) await removeReplacedCopy(this.#services, { ...hosted, serviceId }, options, this.#caller);
    return { name, id, lease_id: instance.leaseId, drain_refusal };
  }

  /**
   * Writes the results and the maintenance that differ from those of the listed instance.
   * @returns why the maintenance has not begun, if it is refused
   */
  async #report(instance: Instance, hosted: HostedInstance, options: ServedOptions): Promise<string | undefined> {
    const { name, id } = instance.registration;
    const { checks, maintenance } = hosted;
    const [ofAgent, ...states] = instance.checks ?? [];
    const changed = checks.filter((check, at) => !isStored(check, states[at]));
    const write = (results: readonly HostedCheck[]) =>
      Promise.all(
        results.map(({ id: check, status, output }) =>
          this.#compat.setCheck({ name, id, check, status, output }, options),
        ),
      );
    // An agent that starts forgets its counts of failures, and begins each TTL again. So the proof of a restart must begin
    // again too, which it does when any check changes its status.
    const voidsProof = hosted.is_resumed && ofAgent?.status === 'passing' && isRestart(instance.maintenance);
    if (voidsProof) await this.#compat.setCheck({ name, id, check: agentCheckId, ...agentResumed }, options);
    // Failures come first, so that the instance never looks healthier than before or after the request. An instance that
    // has failed can also always be drained, and one that has recovered must get no traffic before its drain.
    await write(changed.filter(({ status }) => status === 'critical'));
    let refusal: string | undefined;
    if (typeof maintenance === 'string' && !isInMaintenance(instance)) {
      const parts = { registry: this.#services.registry, compat: this.#compat, caller: this.#caller };
      refusal = await beginMaintenance(parts, instance, maintenance, { ...this.#options, idempotencyKey: undefined });
    }
    await write(changed.filter(({ status }) => status !== 'critical' && status !== 'passing'));
    await write(changed.filter(({ status }) => status === 'passing'));
    if (maintenance === null && isInMaintenance(instance)) await this.#compat.drain({ name, id }, null, options);
    // The request shows that the agent is alive. This comes last, so that the instance gets no traffic with old results.
    if (voidsProof || ofAgent?.status !== 'passing')
      await this.#compat.setCheck({ name, id, check: agentCheckId, status: 'passing', output: '' }, options);
    return refusal;
  }

  async deregister(id: string): Promise<void> {
    const instance = await this.#find('service', id);
    if (instance) return this.remove(instance);
    // An unknown id is no error, but the client must not believe that it has removed the instance of a source.
    const { value: copy } = await this.#compat.listing(scopeOfCopy(id), copyView(id), this.#options);
    if (copy) throw this.#refusalOfCopy(copy);
  }

  #refusalOfCopy(copy: Copy): RegistryError {
    const { identity } = this.#caller;
    return isHidden(copy, identity) ? hiddenInstance(identity) : ownedBySource(copy, copy.source);
  }

  /**
   * Removes a service or else a check from the node that has this agent's name, or all its services if both ids are empty.
   * As in Consul, it is no error if nothing matches.
   */
  async deregisterFromNode(serviceId: string, checkId: string): Promise<void> {
    const [kind, id] =
      serviceId === '' && checkId !== '' ? (['check', checkId] as const) : (['service', serviceId] as const);
    // Reads show a service of an agent at the node of its address, so the request can mean instances of other agents.
    const { value } = await this.#compat.listing(scopeOfNode(this.#agent), nodeView(this.#agent), this.#options);
    const meant = value.filter((each) => id === '' || (kind === 'check' ? each.checkIds.includes(id) : each.id === id));
    // A service that has moved from Consul is listed twice until its copy ends. The request then means its own instance.
    const own = meant.filter(({ copy }) => !copy);
    const copy = meant[0]?.copy;
    if (copy && own.length === 0) throw this.#refusalOfCopy(copy);
    const steps: (() => Promise<void>)[] = [];
    // All rights are checked before the first removal, so that a refused request changes nothing.
    for (const each of own) {
      if (isHidden(each.instance, this.#caller.identity)) throw hiddenInstance(this.#caller.identity);
      if (each.agent === null) throw notOfConsul(each.id);
      const owner = new ConsulAgent(this.#services, this.#compat, each.agent, this.#options, this.#caller);
      if (!(await owner.#find('service', each.id))) continue;
      steps.push(() => (kind === 'check' ? owner.removeCheck(id) : owner.deregister(each.id)));
    }
    for (const step of steps) await step();
  }

  /** Removes the node that has this agent's name if its host agent is silent. Programs that are still up stay. */
  async removeDeadNode(): Promise<void> {
    requireDeadNode(this.#agent, await findNode(this.#compat, this.#agent, this.#options));
    const instances = await instancesOfNode(this.#compat, this.#agent.toLowerCase(), this.#options);
    await this.removeAll(instances.filter((instance) => !isUpWithoutAgent(instance)));
  }

  /** Removes nothing unless the caller may remove each of the instances. */
  async removeAll(instances: readonly Instance[]): Promise<void> {
    for (const { registration } of instances) {
      if (isHidden(registration, this.#caller.identity)) throw hiddenInstance(this.#caller.identity);
      const refusal = this.#caller.refusalToChange(registration) ?? this.#refusalAtBoundary(registration, 'before');
      if (refusal) throw refusal;
    }
    for (const instance of instances) await this.remove(instance);
  }

  addCheck(serviceId: string, check: CheckDefinition): Promise<void> {
    return this.#change('service', serviceId, (before) => {
      if (!before) throw unknown('service', serviceId);
      return withChecks(takingOver(before, check.check.id), [check]);
    });
  }

  removeCheck(id: string): Promise<void> {
    return this.#change('check', id, (before) => {
      if (!before) throw unknown('check', id);
      return { ...before, checks: before.checks.filter(({ check }) => check.id !== id) };
    });
  }

  /** Sets the status of a TTL check. If the check passes and stays passing, the update is only a heartbeat. */
  async updateCheck(check: string, result: CheckResult): Promise<void> {
    const instance = await this.#find('check', check, { ...this.#options, consistency: 'stale' });
    if (!instance) throw unknown('check', check);
    refuseHosted(instance.registration);
    const { name, id, checks = [] } = instance.registration;
    const position = checks.findIndex((each) => each.id === check);
    if (checks[position]?.type !== 'ttl') {
      throw new RegistryError('validation_error', `The check ${quoted(check)} has no TTL: its probes set its status.`);
    }
    // While a check keeps passing, an update is only a heartbeat. Unlike in Consul, its new output is not stored.
    const isHeartbeat = result.status === 'passing' && instance.checks?.[position]?.status === 'passing';
    if (!isHeartbeat && this.#options.overLimit) throw this.#options.overLimit;
    if (!isHeartbeat) this.#caller.requireValidToken();
    try {
      if (isHeartbeat) await renewOne(this.#services, { name, id }, this.#optionsFor(name));
      else await this.#compat.setCheck({ name, id, check, ...result }, this.#optionsFor(name));
    } catch (error) {
      throw hasCode(error, 'service_gone', 'service_not_found') ? unknown('check', check) : error;
    }
    if (!importMarkOf(instance.registration.compat?.consul)?.checks.includes(check)) return;
    // The update has succeeded. If the mark cannot be changed now, the next update tries again.
    const takeOver = async () => {
      this.#caller.requireValidToken();
      await this.#change('check', check, (before) => before && takingOver(before, check));
    };
    await takeOver().catch((error: unknown) => {
      if (!(error instanceof RegistryError)) throw error;
    });
  }

  /** @param reason `null` ends the maintenance */
  async drain(id: string, reason: string | null, force = false): Promise<void> {
    const instance = await this.#find('service', id);
    if (!instance) throw unknown('service', id);
    await this.#compat.drain(instance.registration, reason, this.#optionsFor(instance.registration.name), force);
  }

  /**
   * Reads, changes and writes a service. If another write has changed the service in between, it begins again.
   * @param claim is given for a registration, which also replaces what updates have changed, unless it is an import
   */
  async #change(
    kind: 'service' | 'check',
    id: string,
    change: (before: ConsulDefinition | null) => ConsulDefinition | null,
    claim?: Claim,
  ): Promise<void> {
    const keepsUpdates = (service: ConsulDefinition) => !claim || importMarkOf(service) !== undefined;
    for (let attempt = 1; ; attempt++) {
      const listed = await this.#compat.find(consulKey(this.#agent, kind, id), this.#options);
      const before = this.#changeable(listed, kind, id, this.#options, claim);
      refuseHosted(before?.registration);
      const service = change(before ? toDefinition(before.registration) : null);
      if (!service) return;
      const { body: mapped, compat } = toRegistration(service);
      const fields = keepingUpdates(mapped, keepsUpdates(service) ? before?.registration : undefined);
      const body = { ...fields, name: this.#allowedName(fields, service.name, before) };
      await this.#refuseTakenIds(service, before);
      const isRenamed = before !== undefined && before.registration.name !== body.name;
      if (isRenamed) refuseMove(before, body);
      try {
        await this.#compat.register(
          before && !isRenamed ? { ...body, lease_id: before.leaseId } : body,
          compat,
          this.#optionsFor(body.name),
          replacedBy(body, listed),
        );
        // The instance with the old name is removed last, so that it stays if the new registration is refused.
        if (isRenamed) await this.remove(before);
        return;
      } catch (error) {
        if (error instanceof RegistryError && error.field?.startsWith('ttl')) throw ttlOutOfRange();
        await this.#explainRefusal(error, kind, id);
        if (!isOvertaken(error) || attempt === maxAttempts) throw error;
      }
    }
  }

  /**
   * Returns the native name under which a service is registered. A listed instance keeps its name, and a token for only the
   * name in `body` keeps working.
   * @throws RegistryError if the caller must not write the service
   */
  #allowedName(
    body: InstanceKey & Pick<Registration, 'metadata'>,
    consulName: string,
    before: Instance | undefined,
  ): string {
    const refusalOf = (name: string) =>
      this.#caller.refusalToChange({ ...body, name }) ?? this.#refusalAtBoundary({ ...body, name }, 'after');
    const isSame = before?.registration.compat?.consul.name.toLowerCase() === consulName.toLowerCase();
    const name = isSame ? before.registration.name : this.#compat.listedNameOf(consulName);
    const refusal = refusalOf(name);
    if (refusal && (isSame || refusalOf(body.name))) throw refusal;
    return refusal ? body.name : name;
  }

  /** Refuses a check id that another instance of the agent has. Otherwise the updates of that check would reach the wrong instance. */
  async #refuseTakenIds({ id: serviceId, checks }: ConsulDefinition, before: Instance | undefined): Promise<void> {
    const added = checks.filter(({ check }) => !before?.registration.checks?.some(({ id }) => id === check.id));
    const refuse = async ({ check: { id } }: CheckDefinition) => {
      // The checks of a displaced preview leave together with it.
      const listed = await this.#compat.find(consulKey(this.#agent, 'check', id), this.#options);
      if (!listed || listed.registration.compat?.consul.id === serviceId) return;
      const owner = (await this.#find('check', id))?.registration.compat?.consul.id;
      if (owner === undefined || owner === serviceId) return;
      const message = `The service ${quoted(owner)} has a check with the ID ${quoted(id)}. Choose another CheckID.`;
      throw new RegistryError('validation_error', message);
    };
    // A registration with more checks is refused anyway, so they need no lookup.
    await Promise.all(added.slice(0, maxChecks).map(refuse));
  }

  /** @param lease_id keeps a later registration with the same id from being removed */
  async remove({ registration: { name, id } }: Pick<Instance, 'registration'>, lease_id?: number): Promise<void> {
    try {
      await this.#services.registry.deregister({ name, id, ...(lease_id && { lease_id }) }, this.#optionsFor(name));
    } catch (error) {
      if (!hasCode(error, 'service_not_found')) throw error;
    }
  }

  /**
   * @param claim is given for a registration. It finds no preview that it displaces, and so needs no right on that preview
   * @throws RegistryError if the caller must not change the instance
   */
  async #find(
    kind: 'service' | 'check',
    id: string,
    options = this.#options,
    agent = this.#agent,
    claim?: Claim,
  ): Promise<Instance | undefined> {
    const instance = await this.#compat.find(consulKey(agent, kind, id), options);
    return this.#changeable(instance, kind, id, options, claim);
  }

  #changeable(
    instance: Instance | undefined,
    kind: 'service' | 'check',
    id: string,
    options: ServedOptions,
    claim?: Claim,
  ): Instance | undefined {
    if (!instance) return undefined;
    const { registration } = instance;
    // A stale read can show an old environment, so only the write itself may refuse because of it.
    const isCurrent = options.consistency !== 'stale';
    const refusal =
      this.#caller.refusalToChange(registration) ?? (isCurrent && this.#refusalAtBoundary(registration, 'before'));
    if (!refusal) return instance;
    if (claim && this.#displaces(claim, registration)) return undefined;
    if (isHidden(registration, this.#caller.identity)) throw hiddenInstance(this.#caller.identity);
    throw refusal.code === 'forbidden' ? heldByOther(kind, id, registration, refusal) : refusal;
  }

  /**
   * Another environment can take the id between the read and the write. The state machine's refusal then names that environment.
   * @throws RegistryError the refusal of `#find`, which names nothing that the caller may not see
   */
  async #explainRefusal(error: unknown, kind: 'service' | 'check', id: string, agent = this.#agent): Promise<void> {
    if (hasCode(error, 'forbidden')) await this.#find(kind, id, this.#options, agent);
  }

  /** The state machine removes a preview only for a permitted registration with the same native name and id. */
  #displaces({ consulName, id, metadata }: Claim, listed: Registration): boolean {
    const wanted = { name: this.#compat.listedNameOf(consulName), id, metadata };
    if (wanted.name !== listed.name || id !== listed.id) return false;
    const refusal = this.#caller.refusalToChange(wanted) ?? this.#refusalAtBoundary(wanted, 'after');
    return !refusal && displacesPreview(listed.metadata.environment, metadata.environment);
  }

  /**
   * The registry enforces the environments with each write. This earlier check is needed because a change of the name
   * takes two writes, and the first must not succeed if the second is forbidden.
   */
  #refusalAtBoundary(
    target: InstanceKey & Pick<Registration, 'metadata'>,
    side: 'before' | 'after',
  ): RegistryError | null {
    const { environments } = this.#optionsFor(target.name);
    const crossing = environments && crossingOf(environments, target);
    return crossing ? outsideEnvironments(target, { ...crossing, side }, environments, 'Meta.environment') : null;
  }

  #optionsFor(service: string): ServedOptions {
    return this.#caller.optionsFor(service, this.#options);
  }
}

/** Takes a check of an imported copy from the import, because a program now defines the check or reports to it. */
function takingOver(service: ConsulDefinition, checkId: string): ConsulDefinition {
  const mark = importMarkOf(service);
  return mark ? withImportMark(service, { ...mark, checks: mark.checks.filter((id) => id !== checkId) }) : service;
}

/** A change of the name takes two writes, so the state machine cannot see that it moves an id to another environment. */
function refuseMove({ registration }: Instance, { metadata }: Pick<Registration, 'metadata'>): void {
  const refusal = refusalOfMove(registration, registration.metadata.environment, metadata.environment);
  if (refusal) throw environmentRefusalError(refusal, metadata.environment);
}

/** The request names only an id, so the caller may not know that the id belongs to another service. */
function heldByOther(
  kind: 'service' | 'check',
  id: string,
  holder: Registration,
  refusal: RegistryError,
): RegistryError {
  const { name = holder.name, agent = '' } = holder.compat?.consul ?? {};
  const place = agent === '' ? 'in this cluster' : `at the agent ${agent}`;
  return new RegistryError(
    'forbidden',
    `The ${kind} ID ${quoted(id)} ${place} belongs to the service ${quoted(name)}. ${refusal.message} If that is not your instance, choose another ID, or ask its owner or an admin to deregister it.`,
  );
}

function notOfConsul(id: string): RegistryError {
  const message = `The instance ${quoted(id)} was not registered through Consul's API. Remove it with "chora-manifest deregister".`;
  return new RegistryError('validation_error', message);
}

/** The registry's own message names the three lease times, which Consul's clients never set. */
function ttlOutOfRange(): RegistryError {
  const message = "Invalid check: TTL must be between the cluster's ttl-min and ttl-max, by default 1s and 24h.";
  return new RegistryError('validation_error', message);
}

/** Returns the argument `read` of `CompatService.register`. A write under another name replaces nothing that was read. */
function replacedBy({ name, id }: InstanceKey, listed: Instance | undefined): Registration | null | undefined {
  if (!listed) return null;
  const { registration } = listed;
  return registration.name === name && registration.id === id ? registration : undefined;
}

function quoted(id: string): string {
  return JSON.stringify(id.slice(0, 600));
}

function hasCode(error: unknown, ...codes: readonly RegistryError['code'][]): boolean {
  return error instanceof RegistryError && codes.includes(error.code);
}
