/**
 * A header is the part of an instance that the registry knows without parsing its registration. Code that runs for
 * every heartbeat, every event or every instance takes headers. Each `Instance` is also a header of itself.
 */

import type { Check } from './checks/checks.ts';
import type { Instance, RegistryEvent } from './machine.ts';
import type { Metadata, Registration } from './records.ts';

/** This type is an interface, so that the compiler does not accept it where the whole metadata is needed. */
export interface MetadataHeader extends Pick<Metadata, 'tags' | 'dependencies' | 'environment' | 'region' | 'owner'> {
  readonly min_up?: Metadata[string];
}

/** A packed registration has getters. This class makes the compiler reject its spread, as `EventGetters` does for events. */
declare class HeaderGetters {
  get name(): string;
  get version(): string;
  get metadata(): MetadataHeader;
  get ttl(): Registration['ttl'];
}

/**
 * Each field except the id is part of the profile that similar instances share. So a further field needs a feature level,
 * and a value that differs for each instance would end all sharing.
 */
export interface RegistrationHeader
  extends HeaderGetters,
    Pick<Registration, 'id' | 'permanent' | 'candidate' | 'confirms_handover'>,
    Pick<Registration, 'source' | 'datacenter' | 'distance' | 'reported'> {
  readonly checks?: readonly Pick<Check, 'type' | 'remove_after'>[] | undefined;
  /** Parses the registration. Only a header that is not a registration itself has this method. */
  unpack?(): Registration;
  /** Parses only these two fields, which are a small part of what a host agent registers. */
  locate?(): Pick<Registration, 'interfaces' | 'metadata'>;
  /** Returns false if no address contains a match of the pattern. It parses nothing. */
  mayHaveAddressWith?(pattern: Pick<RegExp, 'test'>): boolean;
}

/** The fields that a registration and its profile have in common. */
export interface SharedFields extends Omit<RegistrationHeader, 'id' | 'unpack' | 'locate' | 'mayHaveAddressWith'> {
  /** The addresses of a profile are empty, so this type hides them. Use `interfaceTypesOf` or `hasInterface`. */
  readonly interfaces: unknown;
}

export const interfaceTypesOf = ({ interfaces }: SharedFields): string[] => Object.keys(interfaces as object);

export const hasInterface = ({ interfaces }: SharedFields, type: string) => Object.hasOwn(interfaces as object, type);

/** Returns the registration of a header, which may have to be parsed. */
export function unpackRegistration(header: RegistrationHeader): Registration {
  return header.unpack?.() ?? (header as Registration);
}

export interface InstanceHeader<Known extends RegistrationHeader = RegistrationHeader>
  extends Omit<Instance, 'registration'> {
  readonly registration: Known;
}

export interface EventHeader extends Omit<RegistryEvent, 'instance' | 'previous'> {
  readonly instance: InstanceHeader;
  readonly previous: InstanceHeader | null;
}
