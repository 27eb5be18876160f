/**
 * An outline is the part of an instance that the registry knows without parsing its registration. Code that runs for
 * every heartbeat, every event or every instance takes outlines. Each `Instance` is also an outline of itself.
 */

import type { Check } from './checks/checks.ts';
import type { Instance, RegistryEvent } from './machine.ts';
import type { Metadata, Registration } from './records.ts';

/** This type is an interface, so that the compiler does not accept it where the whole metadata is needed. */
export interface MetadataOutline extends Pick<Metadata, 'tags' | 'dependencies' | 'environment' | 'region' | 'owner'> {
  readonly min_up?: Metadata[string];
}

/** The fields can be getters, so a spread does not copy them. */
export interface RegistrationOutline
  extends Omit<Registration, 'interfaces' | 'metadata' | 'checks' | 'origin' | 'compat'> {
  readonly metadata: MetadataOutline;
  readonly checks?: readonly Pick<Check, 'type' | 'remove_after'>[] | undefined;
  /** Parses the registration. Only an outline that is not a registration itself has this method. */
  unpack?(): Registration;
  /** Parses only these two fields, which are a small part of what a host agent registers. */
  locate?(): Pick<Registration, 'interfaces' | 'metadata'>;
}

/** Returns the registration of an outline, which may have to be parsed. */
export function wholeOf(outline: RegistrationOutline): Registration {
  return outline.unpack?.() ?? (outline as Registration);
}

export interface Outline<Known extends RegistrationOutline = RegistrationOutline>
  extends Omit<Instance, 'registration'> {
  readonly registration: Known;
}

export interface EventOutline extends Omit<RegistryEvent, 'instance' | 'previous'> {
  readonly instance: Outline;
  readonly previous: Outline | null;
}
