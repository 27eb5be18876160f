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

/** A packed registration has getters. This class makes the compiler reject its spread, as `EventGetters` does for events. */
declare class OutlineGetters {
  get name(): string;
  get version(): string;
  get metadata(): MetadataOutline;
  get ttl(): Registration['ttl'];
}

/**
 * Each field except the id is part of the profile that similar instances share. So a further field needs a feature level,
 * and a value that differs for each instance would end all sharing.
 */
export interface RegistrationOutline
  extends OutlineGetters,
    Pick<Registration, 'id' | 'permanent' | 'candidate' | 'confirms_handover'>,
    Pick<Registration, 'source' | 'datacenter' | 'distance' | 'reported'> {
  readonly checks?: readonly Pick<Check, 'type' | 'remove_after'>[] | undefined;
  /** Parses the registration. Only an outline that is not a registration itself has this method. */
  unpack?(): Registration;
  /** Parses only these two fields, which are a small part of what a host agent registers. */
  locate?(): Pick<Registration, 'interfaces' | 'metadata'>;
}

/** The fields that a registration and its profile have in common. */
export interface SharedFields extends Omit<RegistrationOutline, 'id' | 'unpack' | 'locate'> {
  /** The addresses of a profile are empty, so this type hides them. Use `interfaceTypesOf` or `hasInterface`. */
  readonly interfaces: unknown;
}

export const interfaceTypesOf = ({ interfaces }: SharedFields): string[] => Object.keys(interfaces as object);

export const hasInterface = ({ interfaces }: SharedFields, type: string) => Object.hasOwn(interfaces as object, type);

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
