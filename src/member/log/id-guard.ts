import { needsFreeId, takenIdError, takesForeignId } from '../../shared/model/taken-ids.ts';
import { crossingOf } from '../../shared/replicated/access/environments.ts';
import type { Command, RegisterCommand } from '../../shared/replicated/machine.ts';
import type { Registration } from '../../shared/replicated/records.ts';
import type { RegistryState } from '../../state/registry/registry-state.ts';

/** A registration in the leader's log. */
interface Proposed {
  readonly index: () => number;
  readonly requestId: string;
  readonly key: string;
  readonly environment: string | undefined;
}

/**
 * Lets the leader refuse a registration that would take the id of another environment's instance. Only the leader knows
 * everything that comes before a command in the log, so neither a follower that lags nor a race can defeat this check.
 */
export class IdGuard {
  readonly #context: { readonly state: RegistryState };
  /** The registrations of this term that may not be applied yet, in the order of the log. */
  readonly #proposed = new Set<Proposed>();
  readonly #byKey = new Map<string, Set<Proposed>>();
  /** The index of the last command that the leader found in its log, and did not decode. */
  #inheritedIndex = 0;

  constructor(context: { readonly state: RegistryState }) {
    this.#context = context;
  }

  beginTerm(inheritedIndex: number): void {
    this.#inheritedIndex = inheritedIndex;
    this.#proposed.clear();
    this.#byKey.clear();
  }

  /** @param index returns the command's index in the log, which is infinite until its block is appended */
  proposed(requestId: string, command: Command, index: () => number): void {
    if (command.type !== 'register') return;
    this.#forgetApplied();
    const { registration } = command;
    const entry = { index, requestId, key: keyOf(registration), environment: registration.metadata.environment };
    this.#proposed.add(entry);
    this.#byKey.set(entry.key, (this.#byKey.get(entry.key) ?? new Set<Proposed>()).add(entry));
  }

  /**
   * Returns `false` if the command must wait, because entries that are not applied yet may decide who has its id.
   * @throws RegistryError if the id belongs to another environment
   */
  admits(requestId: string, command: Command): boolean {
    if (command.type !== 'register' || !isGuarded(command)) return true;
    const { state } = this.#context;
    // A retry gets the remembered result, and changes nothing.
    if (state.remembers(requestId)) return true;
    if (state.appliedIndex < this.#inheritedIndex) return false;
    this.#forgetApplied();
    const earlier = [...(this.#byKey.get(keyOf(command.registration)) ?? [])];
    if (earlier.some((each) => each.requestId === requestId)) return true;
    if (earlier.some(({ environment }) => environment !== command.registration.metadata.environment)) return false;
    refuseTakenId(command, state);
    return true;
  }

  #forgetApplied(): void {
    for (const entry of this.#proposed) {
      if (entry.index() > this.#context.state.appliedIndex) return;
      this.#proposed.delete(entry);
      const ofKey = this.#byKey.get(entry.key);
      if (ofKey?.delete(entry) && ofKey.size === 0) this.#byKey.delete(entry.key);
    }
  }
}

/** An update names the listed instance, and may move it to another environment. */
function isGuarded({ registration, updatesRevision }: RegisterCommand): boolean {
  return updatesRevision === undefined && needsFreeId(registration);
}

/** @throws RegistryError if the registration would replace an instance of another environment in this state */
export function refuseTakenId(
  { registration, leaseId, within }: Pick<RegisterCommand, 'registration' | 'leaseId' | 'within'>,
  { catalog }: RegistryState,
): void {
  const listed = catalog.find(registration.name, registration.id);
  if (!listed || !takesForeignId(registration, listed.registration)) return;
  // The state machine refuses these two itself. Its `lease_mismatch` tells a displaced process to wait for the id.
  if (leaseId !== undefined && leaseId < listed.leaseId) return;
  if (within && crossingOf(within, listed.registration, registration)) return;
  throw takenIdError(registration, listed.registration);
}

function keyOf({ name, id }: Registration): string {
  return `${name}/${id}`;
}
