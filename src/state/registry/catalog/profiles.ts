import type { MetadataHeader, SharedFields } from '../../../shared/replicated/instance-header.ts';
import type { Registration } from '../../../shared/replicated/records.ts';
import { endOf } from '../../../shared/replicated/stored/logged-registration.ts';
import { parsed } from '../../instance-encoding/stored-values.ts';

/**
 * A profile has the fields of a registration that indexes, counts and heartbeats need. The instances of one version of a
 * service usually share a profile, even if each has metadata of its own. So a start parses profiles, and not instances.
 */
export interface Profile extends SharedFields {
  /** The JSON text of the other fields. Snapshots store it, so a change of these fields needs a feature level. */
  readonly text: string;
  /** Whether the members probe one of the checks. */
  readonly isProbed: boolean | undefined;
  /** Whether a host agent has registered the instance. */
  readonly isHosted: boolean | undefined;
  /** Whether `instance-blocks.ts` stores the end of the text separately. */
  readonly sharesEnd: boolean | undefined;
}

/** Each field of `T` must be named, so that a new field of a header fails to compile until it has its place here. */
type Complete<T> = { readonly [Field in keyof Required<T>]: T[Field] | undefined };

function headerOfMetadata(metadata: MetadataHeader): Complete<MetadataHeader> {
  const { tags, dependencies, environment, region, owner, min_up } = metadata;
  return { tags, dependencies, environment, region, owner, min_up };
}

/** The keys of the metadata that a profile has. */
export const profileKeys: ReadonlySet<string> = new Set(Object.keys(headerOfMetadata({})));

export function profileTextOf(registration: Registration, sharesEnd = endOf(registration) !== null): string {
  const interfaces: Record<string, string> = Object.fromEntries(
    Object.keys(registration.interfaces).map((type) => [type, '']),
  );
  return JSON.stringify({
    name: registration.name,
    version: registration.version,
    interfaces,
    metadata: headerOfMetadata(registration.metadata),
    ttl: registration.ttl,
    checks: registration.checks?.map(({ type, remove_after }) => ({ type, remove_after })),
    permanent: registration.permanent,
    candidate: registration.candidate,
    confirms_handover: registration.confirms_handover,
    source: registration.source,
    datacenter: registration.datacenter,
    distance: registration.distance,
    reported: registration.reported,
    isProbed: registration.origin && true,
    isHosted: registration.compat?.consul?.hosted && true,
    sharesEnd: sharesEnd || undefined,
  } satisfies Record<Exclude<keyof Profile, 'text'>, unknown>);
}

/** @throws Error if the text is damaged */
export function parseProfile(text: string): Profile {
  const profile = Object.assign(parsed<Omit<Profile, 'text'>>(text), { text });
  const { name, version, interfaces, metadata, ttl } = profile;
  const hasParts = [interfaces, metadata, ttl].every((part) => typeof part === 'object' && part !== null);
  if (hasParts && typeof name === 'string' && typeof version === 'string') return profile;
  throw new Error('The snapshot is damaged: a profile is incomplete.');
}
