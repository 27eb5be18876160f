/**
 * Remembers in which environment this process has registered, because that is the environment of all its clients without a
 * setting. A registration counts even after its end and after its client is closed, so that the last calls of a program do not
 * move to production.
 */

import type { Caller } from '../../shared/model/selector/caller.ts';
import type { Environment, InstanceRecord } from '../../shared/replicated/records.ts';

/** What the process has registered through the clients that have one address. */
interface AtAddress {
  /** The label of all these registrations. It is `plain` if they differ, or if one has none. */
  caller?: Caller | undefined;
  /** The instance, as long as there is only one. A new label of that instance replaces its earlier one. */
  onlyInstance?: string | undefined;
  readonly listeners: Set<() => void>;
}

/** Only a test suite sees more addresses. Open clients keep what they know of an address that is dropped. */
const maxAddresses = 1_000;

/** A process can load this module from two packages: the client's, and the one with the test registry. */
const global = globalThis as { [key: symbol]: Map<string, AtAddress> | undefined };
const mapKey = Symbol.for('chora-manifest.registrations');
global[mapKey] ??= new Map();
/** The address that a client was given last comes last. */
const byAddress = global[mapKey];

/** The registrations at one registry. Two clients are at the same registry if they were given a common address. */
export class ProcessRegistrations {
  readonly #addresses: readonly AtAddress[];

  constructor(addresses: readonly string[]) {
    this.#addresses = addresses.map(atAddress);
  }

  /** The label that all registrations state, or else `plain`. */
  get caller(): Caller {
    let all: Caller | undefined;
    for (const { caller } of this.#addresses) if (caller) all = joined(all, caller);
    return all ?? 'plain';
  }

  /** Takes the label with which an instance was registered or updated. */
  note({ name, id }: Pick<InstanceRecord, 'name' | 'id'>, label: Environment | undefined): void {
    const instance = `${name}/${id}`;
    const listeners = new Set<() => void>();
    for (const known of this.#addresses) {
      const earlier = known.caller;
      const isOnly = earlier === undefined || known.onlyInstance === instance;
      known.onlyInstance = isOnly ? instance : undefined;
      known.caller = joined(isOnly ? undefined : earlier, label ?? 'plain');
      if (known.caller !== earlier) for (const listener of known.listeners) listeners.add(listener);
    }
    for (const listener of listeners) listener();
  }

  /** Calls the listener whenever `caller` may have changed, until the signal is aborted. */
  onChange(listener: () => void, signal: AbortSignal): void {
    for (const { listeners } of this.#addresses) {
      listeners.add(listener);
      signal.addEventListener('abort', () => listeners.delete(listener));
    }
  }
}

/** Lets a test begin without the registrations of earlier tests, at these ports or else at all. */
export function forgetRegistrations(ports?: readonly number[]): void {
  for (const [address, known] of byAddress)
    if (ports?.some((port) => address.endsWith(`:${port}`)) ?? true) known.caller = undefined;
}

function joined(first: Caller | undefined, second: Caller): Caller {
  return (first ?? second) === second ? second : 'plain';
}

function atAddress(given: string): AtAddress {
  // The scheme and a final `/` or `/v1` are optional.
  const address = given.toLowerCase().replace(/^\w+:\/\/|(\/v1)?\/?$/g, '');
  const known = byAddress.get(address) ?? { listeners: new Set() };
  byAddress.delete(address);
  byAddress.set(address, known);
  const [oldest = ''] = byAddress.keys();
  if (byAddress.size > maxAddresses) byAddress.delete(oldest);
  return known;
}
