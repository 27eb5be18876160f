import { OneAtATime } from '../../shared/base/runtime/one-at-a-time.ts';
import { asOutput } from '../../shared/model/checks/probe-results.ts';
import type { NodeMaintenanceOptions, NodeMaintenanceResult } from '../../shared/model/drains/node-drains.ts';
import { tooFewInstances } from '../../shared/model/drains/refusal.ts';
import { outsideEnvironments } from '../../shared/model/environment-errors.ts';
import type { MaintenanceResult } from '../../shared/model/results.ts';
import type { ServedOptions } from '../../shared/model/service.ts';
import { crossingOf } from '../../shared/replicated/access/environments.ts';
import { maxServicesOfNode, parseNodeMaintenance } from '../../shared/replicated/drains/node-request.ts';
import { RegistryError } from '../../shared/replicated/errors.ts';
import type {
  CommandResult,
  DrainAttempt,
  SetMaintenanceCommand,
  SetNodeMaintenanceCommand,
} from '../../shared/replicated/machine.ts';
import type { NodeMaintenanceUpdate, Registration } from '../../shared/replicated/records.ts';
import { decisionIndexOf } from '../../state/registry/drains/attempts.ts';
import { asLogged } from '../../state/registry/drains/drain-codecs.ts';
import { instancesOfNode } from '../../state/registry/drains/drains.ts';
import { yieldsToNode } from '../../state/registry/yielding-previews.ts';
import type { MemberContext } from '../context/member-context.ts';
import type { WriteOptions } from '../context/members-service.ts';
import { outcomeUnknown, unavailable } from '../log/call-errors.ts';
import { findImpliedMinimum } from './implied-minimums.ts';
import { explainRefusal } from './writes/refusals.ts';
import { instanceRequestId } from './writes/request-ids.ts';
import type { Writes } from './writes/writes.ts';

type NodeServices = SetNodeMaintenanceCommand['services'];

/** Sends the drains of instances and of nodes, with all that the state machine needs to guard them. */
export class GuardedDrains {
  readonly #context: MemberContext;
  readonly #writes: Writes;
  /**
   * The drain of a node is a short command that can take long to apply. If hundreds of them entered the log together,
   * the heartbeats behind them would time out.
   */
  readonly #nodeDrains = new OneAtATime();

  constructor(context: MemberContext, writes: Writes) {
    this.#context = context;
    this.#writes = writes;
  }

  async ofInstance(command: SetMaintenanceCommand, options: WriteOptions): Promise<MaintenanceResult> {
    // The request id covers neither the note nor the guard. All members must derive the same id (`request-ids.ts`).
    const { note: _note, min_up: _minUp, force: _force, ...write } = asLogged(command);
    const attempt = this.#attemptOf(command, options);
    const result = await this.#decided(attempt, options, () =>
      this.#writes.sendForInstance(attempt, ['maintenance'], options, write),
    );
    if (result.type === 'refused') throw explainRefusal(result, command, options);
    const { draining, weight, revision } = result;
    return { name: command.name, id: command.id, draining, weight, revision };
  }

  /** Returns the command as it enters the log. Only a drain or a restart is guarded, and has attempts. */
  #attemptOf(command: SetMaintenanceCommand, options: ServedOptions): SetMaintenanceCommand {
    const { min_up: requested, force, restart, run, ...unguarded } = command;
    if (!command.draining && !restart) return unguarded;
    const min_up = requested ?? findImpliedMinimum(command, this.#context.state.catalog, command.name, [command.id]);
    const guard = {
      ...(restart && { restart }),
      ...(run && { run }),
      ...(min_up ? { min_up } : {}),
      ...(force && { force }),
    };
    return { ...unguarded, ...guard, ...this.#arrival(options) };
  }

  /**
   * Marks the beginning of an attempt. Call it before any wait: the caller may give up on this member meanwhile, and a
   * refusal that the caller then gets from another member must also hold here.
   */
  #arrival({ idempotencyKey }: ServedOptions): DrainAttempt {
    return idempotencyKey === undefined ? {} : { arrivedAtIndex: this.#context.state.appliedIndex };
  }

  /** Sends an attempt, and returns a refusal only if it also holds for all earlier attempts with the same idempotency key. */
  async #decided<Result extends CommandResult>(
    { arrivedAtIndex }: DrainAttempt,
    options: ServedOptions,
    send: () => Promise<Result>,
  ): Promise<Result> {
    if (arrivedAtIndex === undefined) return await send();
    await this.#writes.readiness.catchUp(options);
    const caughtUpIndex = this.#context.state.appliedIndex;
    const result = await send();
    rejectOutdatedRefusal(result, caughtUpIndex);
    return result;
  }

  async ofNode(input: unknown, options: NodeMaintenanceOptions): Promise<NodeMaintenanceResult> {
    const { reason, run, ...update } = parseNodeMaintenance(input);
    const { node, draining } = update;
    const ofAgent = { holder: 'maintenance', ...(draining && { reason: asOutput(reason ?? 'maintenance') }) } as const;
    const write: Omit<SetNodeMaintenanceCommand, 'services'> = {
      type: 'set-node-maintenance',
      ...update,
      ...(options.isOfAgent ? ofAgent : reason && { note: reason }),
    };
    let arrival = this.#arrival(options);
    await this.#writes.readiness.catchUp(options);
    const caughtUpIndex = this.#context.state.appliedIndex;
    const untilMs = this.#context.nowMs() + this.#writes.readiness.timeoutMs(options);
    const attempt = () => {
      const timeoutMs = untilMs - this.#context.nowMs();
      if (timeoutMs <= 0) throw waitedTooLong();
      return this.#writes.send(
        {
          ...write,
          ...arrival,
          ...(run && { run }),
          services: this.#withImpliedMinimums({ ...update, run }, this.#servicesOf(node, options)),
          actor: this.#writes.actorOf(options),
        },
        ['node-maintenance', 'refused', 'done'],
        { ...options, timeoutMs },
        instanceRequestId({ ...asLogged(write), ...(run && { run }) }, options),
      );
    };
    let result = await this.#nodeDrains.run(options.client, attempt);
    // The node has got another service. This member has applied that registration, so the next attempt names the service.
    while (result.type === 'done') {
      arrival = { arrivedAtIndex: decisionIndexOf(result) };
      result = await this.#nodeDrains.run(options.client, attempt);
    }
    rejectOutdatedRefusal(result, caughtUpIndex);
    if (result.type !== 'refused') return { node, draining, instances: result.instances, revision: result.revision };
    if (result.code === 'too_few_instances') throw tooFewInstances(result.details);
    if (result.code !== 'forbidden') throw unknownNode(node);
    const message = `An instance of the node '${node}' has moved out of the environments of this token. Use another token.`;
    throw new RegistryError('forbidden', message);
  }

  #withImpliedMinimums(request: NodeMaintenanceUpdate, services: NodeServices): NodeServices {
    if (!request.restart) return services;
    const { catalog } = this.#context.state;
    const instances = instancesOfNode(catalog, request.node);
    return services.map((service) => {
      const ids = instances.filter(({ name }) => name === service.name).map(({ id }) => id);
      const min_up = findImpliedMinimum(request, catalog, service.name, ids);
      return min_up ? { ...service, min_up } : service;
    });
  }

  /** @throws RegistryError unless the caller may change every instance of the node, apart from those of previews */
  #servicesOf(node: string, options: NodeMaintenanceOptions): NodeServices {
    const services = new Map<string, readonly string[] | undefined>();
    const { catalog, position } = this.#context.state;
    for (const registration of instancesOfNode(catalog, node, options.isOfAgent)) {
      try {
        services.set(registration.name, environmentsFor(registration, options));
      } catch (error) {
        if (!(error instanceof RegistryError && yieldsToNode(registration, position.has))) throw error;
      }
    }
    if (services.size === 0) throw unknownNode(node);
    if (services.size > maxServicesOfNode) {
      const message = `The node '${node}' has more than ${maxServicesOfNode} services. Drain its instances one by one.`;
      throw new RegistryError('validation_error', message, { field: 'node' });
    }
    return [...services].map(([name, environments]) => ({ name, environments }));
  }
}

/**
 * Returns the environments to which the caller is limited for the service of an instance.
 * @throws RegistryError if the caller must not change the instance
 */
function environmentsFor(registration: Registration, options: NodeMaintenanceOptions): readonly string[] | undefined {
  const environments = options.limitsFor?.(registration) ?? options.environments;
  const crossing = environments && crossingOf(environments, registration);
  if (crossing) throw outsideEnvironments(registration, crossing, environments);
  return environments;
}

/**
 * A member that was behind can get a refusal that was decided before its own attempt arrived. Another attempt may have
 * begun after that refusal, and can still succeed, so the caller must not be told that nothing has changed.
 * @param caughtUpIndex an index that includes every entry which was committed when this attempt arrived
 * @throws RegistryError `outcome_unknown` for such a refusal. The member has caught up, so a retry gets a new decision
 */
function rejectOutdatedRefusal(result: CommandResult, caughtUpIndex: number): void {
  if ((decisionIndexOf(result) ?? Number.POSITIVE_INFINITY) <= caughtUpIndex) throw outcomeUnknown();
}

function waitedTooLong(): RegistryError {
  const message = 'This request waited too long behind other drains of nodes. It was not carried out. Send it again.';
  return unavailable(message);
}

function unknownNode(node: string): RegistryError {
  const message = `No host agent has registered a node '${node}'. Check the name, or start the agent of that machine.`;
  return new RegistryError('service_not_found', message, { field: 'node' });
}
