import { withRemovedMeta } from '../../shared/model/consul/updated-service.ts';
import { updated } from '../../shared/model/validation/instance-requests.ts';
import type { CommandResult, Instance, RegisterCommand } from '../../shared/replicated/machine.ts';
import { ownerOf, refuseExternalNode, refuseHosted } from '../../shared/replicated/owners.ts';
import type { InstanceRecord, InstanceUpdate, Registration } from '../../shared/replicated/records.ts';
import { toRecord } from '../../state/registry/catalog/views.ts';
import type { CheckKeeper } from '../checks/check-keeper.ts';
import type { MemberContext } from '../context/member-context.ts';
import type { WriteOptions } from '../context/members-service.ts';
import { unavailable } from '../log/call-errors.ts';
import type { Heartbeats } from './heartbeats.ts';
import { withStoredSecrets } from './writes/hidden-secrets.ts';
import { withOwningNode } from './writes/owning-node.ts';

/** @throws RegistryError if the command is refused */
type Submit = (
  command: RegisterCommand<Registration>,
  update: InstanceUpdate,
  options: WriteOptions,
) => Promise<CommandResult>;

/**
 * Updates instances with optimistic concurrency. An update reads the instance, and writes the changed instance only if
 * no other write has changed it meanwhile. Otherwise the update tries again.
 */
export class Updates {
  readonly #context: MemberContext;
  readonly #heartbeats: Heartbeats;
  readonly #checks: Pick<CheckKeeper, 'follow'>;
  readonly #submit: Submit;
  /**
   * The last update in progress for each instance. Updates of one instance run in sequence, because only one of several
   * concurrent attempts could succeed.
   */
  readonly #last = new Map<string, Promise<InstanceRecord>>();

  constructor(context: MemberContext, heartbeats: Heartbeats, checks: Pick<CheckKeeper, 'follow'>, submit: Submit) {
    this.#context = context;
    this.#heartbeats = heartbeats;
    this.#checks = checks;
    this.#submit = submit;
  }

  /**
   * Call this only after the member has caught up with the leader.
   * @param untilMs when the request times out
   */
  async update(update: InstanceUpdate, options: WriteOptions, untilMs: number): Promise<InstanceRecord> {
    const key = `${update.name}/${update.id}`;
    const write = () => this.#write(update, options, untilMs);
    const writing = this.#last.get(key)?.then(write, write) ?? write();
    this.#last.set(key, writing);
    try {
      return await writing;
    } finally {
      if (this.#last.get(key) === writing) this.#last.delete(key);
    }
  }

  async #write(update: InstanceUpdate, options: WriteOptions, untilMs: number): Promise<InstanceRecord> {
    const { name, id, lease_id } = update;
    while (this.#context.nowMs() < untilMs) {
      const instance = this.#context.state.catalog.find(name, id);
      if (
        !instance ||
        ownerOf(instance.registration) === 'source' ||
        (lease_id !== undefined && lease_id !== instance.leaseId)
      ) {
        throw this.#heartbeats.notRenewable(update, instance, options);
      }
      refuseHosted(instance.registration);
      refuseExternalNode(instance.registration);
      // An update that changes nothing is written too. The registry must remember its idempotency key, or a late retry
      // could undo a newer write.
      const command = await this.#commandFor(instance, update, options);
      const result = await this.#submit(command, update, { ...options, timeoutMs: untilMs - this.#context.nowMs() });
      if (result.type !== 'registered') continue;
      const written = { ...instance, registration: command.registration, revision: result.result.revision };
      return toRecord(this.#context.state.catalog.find(name, id) ?? written);
    }
    throw unavailable(
      `The update of instance '${id}' of service '${name}' waited too long for other writes. Retry in a moment.`,
    );
  }

  async #commandFor(
    { registration: before, revision }: Instance,
    update: InstanceUpdate,
    options: WriteOptions,
  ): Promise<RegisterCommand<Registration>> {
    const patched = withStoredSecrets(updated(before, update), before);
    const after = update.interfaces && before.origin ? await this.#checks.follow(before, patched, options) : patched;
    const registration = withOwningNode(withRemovedMeta(after, before), options);
    const isAdded = (dependency: string) => !before.metadata.dependencies?.includes(dependency);
    const validateDependencies =
      this.#context.settings.validateDependencies && (registration.metadata.dependencies ?? []).some(isAdded);
    return { type: 'register', registration, validateDependencies, updatesRevision: revision };
  }
}
