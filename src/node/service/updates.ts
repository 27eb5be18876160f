import { RegistryError } from '../../model/errors.ts';
import type { CommandResult, Instance, RegisterCommand } from '../../model/machine.ts';
import type { InstanceRecord, InstanceUpdate } from '../../model/records.ts';
import { updated } from '../../model/validation/validation.ts';
import { toRecord } from '../../registry/catalog/views.ts';
import type { RegistryState } from '../../registry/registry-state.ts';
import type { WriteOptions } from '../context/members-service.ts';

export interface UpdatesHost {
  state(): RegistryState;
  nowMs(): number;
  /** Why an instance that is not listed, or has another lease, cannot be updated. */
  notUpdatable(update: InstanceUpdate, instance: Instance | undefined): RegistryError;
  /** @throws RegistryError if the command is refused */
  submit(command: RegisterCommand, update: InstanceUpdate, options: WriteOptions): Promise<CommandResult>;
}

/** Reads an instance, changes it, and writes it if nobody else has changed it in between. Otherwise tries again. */
export class Updates {
  readonly #host: UpdatesHost;
  readonly #validateDependencies: boolean;
  /** The last update in progress for each instance. They wait for each other: of several at once, only one could succeed. */
  readonly #last = new Map<string, Promise<InstanceRecord>>();

  constructor(host: UpdatesHost, validateDependencies: boolean) {
    this.#host = host;
    this.#validateDependencies = validateDependencies;
  }

  /** To be called when this member is up to date. @param untilMs when the request times out */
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
    while (this.#host.nowMs() < untilMs) {
      const instance = this.#host.state().find(name, id);
      if (!instance || (lease_id !== undefined && lease_id !== instance.leaseId)) {
        throw this.#host.notUpdatable(update, instance);
      }
      // Also if it changes nothing: the registry must remember its idempotency key, or a late copy could undo a newer write.
      const command = this.#commandFor(instance, update);
      const result = await this.#host.submit(command, update, { ...options, timeoutMs: untilMs - this.#host.nowMs() });
      if (result.type !== 'registered') continue;
      const written = { ...instance, registration: command.registration, revision: result.result.revision };
      return toRecord(this.#host.state().find(name, id) ?? written);
    }
    throw new RegistryError(
      'service_unavailable',
      `The update of instance '${id}' of service '${name}' waited too long for other writes. Retry in a moment.`,
      { retryAfterSeconds: 1 },
    );
  }

  #commandFor({ registration: before, revision }: Instance, update: InstanceUpdate): RegisterCommand {
    const registration = updated(before, update);
    const isAdded = (dependency: string) => !before.metadata.dependencies?.includes(dependency);
    const validateDependencies = this.#validateDependencies && (registration.metadata.dependencies ?? []).some(isAdded);
    return { type: 'register', registration, validateDependencies, updatesRevision: revision };
  }
}
