import { copyOf } from '../../../shared/base/text/own-copy.ts';
import { owningNodeOf } from '../../../shared/replicated/access/node-limits.ts';
import { canHaveSpellings, consulNameOf } from '../../../shared/replicated/consul/spellings.ts';
import type { InstanceHeader, RegistrationHeader } from '../../../shared/replicated/instance-header.ts';
import { interfaceTypesOf, unpackRegistration } from '../../../shared/replicated/instance-header.ts';
import type { Instance } from '../../../shared/replicated/machine.ts';
import { hostOf } from '../../../shared/replicated/nodes/hosts.ts';
import type { Registration } from '../../../shared/replicated/records.ts';
import {
  endOf,
  endOfText,
  memoryOf,
  registrationFromJson,
  registrationFromParts,
  registrationToJson,
} from '../../../shared/replicated/stored/logged-registration.ts';
import { estimateIndexMemory } from '../../../shared/replicated/stored/memory-estimate.ts';
import { positionOfEnd } from '../../../shared/replicated/stored/metadata-interner.ts';
import { type RegistrationTexts, textsOfRegistration } from '../../instance-encoding/instance-blocks.ts';
import { consulKeysOf } from './consul-keys.ts';
import { type Cacheable, neverRead, type Objects, objectCache } from './object-cache.ts';
import { type Profile, parseProfile, profileTextOf } from './profiles.ts';
import { isSameVersion, withRegistration } from './renewal.ts';

export type PackedFields = Pick<
  PackedRegistration,
  'profile' | 'id' | 'middle' | 'end' | 'memoryBytes' | 'owningNode' | 'consulKeys'
>;

/**
 * A registration as a row keeps it: its unparsed text, and the few values that the registry needs without a reader.
 * The text has three parts. Its head has the name, the id and the version, and is written again when it is needed.
 */
export class PackedRegistration implements RegistrationHeader, Cacheable {
  readonly profile: Profile;
  readonly id: string;
  /** The text between the head and the end. If the text has an unusual head, this part begins with the opening brace. */
  readonly middle: string;
  /** The text from the metadata on, which many instances share. */
  readonly end: string;
  /** The result of `memoryOf`, by which the quotas count. */
  readonly memoryBytes: number;
  /** The result of `owningNodeOf`. Snapshots store it, so a change of that rule needs a feature level. */
  readonly owningNode: string | undefined;
  readonly consulKeys: readonly string[] | undefined;
  objects: Objects | undefined = undefined;
  readIn = neverRead;
  #host: string | undefined | null = null;

  constructor(fields: PackedFields) {
    this.profile = fields.profile;
    this.id = fields.id;
    this.middle = fields.middle;
    this.end = fields.end;
    this.memoryBytes = fields.memoryBytes;
    this.owningNode = fields.owningNode;
    this.consulKeys = fields.consulKeys;
  }

  get name(): string {
    return this.profile.name;
  }
  get version(): string {
    return this.profile.version;
  }
  get metadata(): Profile['metadata'] {
    return this.profile.metadata;
  }
  get ttl(): Profile['ttl'] {
    return this.profile.ttl;
  }
  get checks(): Profile['checks'] {
    return this.profile.checks;
  }
  get permanent(): Profile['permanent'] {
    return this.profile.permanent;
  }
  get candidate(): Profile['candidate'] {
    return this.profile.candidate;
  }
  get confirms_handover(): Profile['confirms_handover'] {
    return this.profile.confirms_handover;
  }
  get source(): Profile['source'] {
    return this.profile.source;
  }
  get datacenter(): Profile['datacenter'] {
    return this.profile.datacenter;
  }
  get distance(): Profile['distance'] {
    return this.profile.distance;
  }
  get reported(): Profile['reported'] {
    return this.profile.reported;
  }
  get isHosted(): boolean {
    return this.profile.isHosted === true;
  }

  /** The result of `hostOf`. It is remembered, because the leader asks for it twice a second during a mass silence. */
  get host(): string | undefined {
    if (this.#host === null) this.#host = hostOf(this.peek());
    return this.#host;
  }

  /**
   * The result of `consulNameOf`. Only an unusual text is parsed for it. The guard of drains decides by this value in the
   * state machine, so a different result for any text needs a feature level.
   */
  get consulName(): string | undefined {
    const { name, middle, end } = this;
    if (!canHaveSpellings(name) || !(this.consulKeys || this.source)) return undefined;
    const plain = plainConsulNameIn(middle);
    if (plain === undefined)
      return middle.includes('"compat":') || end.includes('"compat":') ? consulNameOf(this.parse()) : undefined;
    const spelling = plain.toLowerCase();
    return spelling === name ? undefined : spelling;
  }

  /** The text before `end`. */
  get start(): string {
    return this.middle.startsWith('{') ? this.middle : headOf(this) + this.middle;
  }

  unpack(): Registration {
    return objectCache.objectsOf(this).registration;
  }

  /** Works like `unpack`, but adds nothing to the cache. */
  peek(): Registration {
    return this.objects?.registration ?? this.parse();
  }

  locate(): Pick<Registration, 'interfaces' | 'metadata'> {
    const text = this.objects ? undefined : interfacesIn(this.middle);
    const end = text && endOfText(this.end);
    return end ? { interfaces: JSON.parse(text), metadata: end.metadata } : this.unpack();
  }

  /** Returns the addresses of the interfaces. Unlike `locate`, it normally parses no metadata. */
  addresses(): readonly string[] {
    const text = this.objects ? undefined : interfacesIn(this.middle);
    return Object.values<string>(text ? JSON.parse(text) : this.unpack().interfaces);
  }

  /** Returns false if no address contains a match of the pattern, which must have no anchor. It parses nothing. */
  mayHaveAddressWith(pattern: Pick<RegExp, 'test'>): boolean {
    const { middle } = this;
    const text = this.profile.sharesEnd ? middle : (interfacesIn(middle) ?? this.start + this.end);
    // An escape could hide a character.
    return pattern.test(text) || text.includes('\\');
  }

  /** Works like `unpack`, but bypasses the cache. */
  parse(): Registration {
    const end = this.profile.sharesEnd && endOfText(this.end);
    return end
      ? registrationFromParts(this.start, end, this.memoryBytes)
      : registrationFromJson(this.start + this.end, this.memoryBytes);
  }
}

// An optional field of a header fails to compile here until it has its getter.
null as unknown as keyof RegistrationHeader satisfies keyof PackedRegistration;

function headOf({ name, id, version }: RegistrationHeader): string {
  return `{"name":${JSON.stringify(name)},"id":${JSON.stringify(id)},"version":${JSON.stringify(version)},"interfaces"`;
}

/** Matches the start of `compat.consul` up to its name, if only strings without escapes lead to that name. */
const plainConsulName = /,"compat":\{"consul":\{(?:"\w+":"[^"\\]*",)*?"name":"([^"\\]*)"/;

/**
 * Finds `compat.consul.name` without parsing, because the reports ask for it for every instance. With an escape or another
 * order of keys it finds nothing, and the caller parses the text. The exception is a source that nests an imitation of
 * `compat` in its `others`: if the real name is not plain, the imitation is found, on every member alike.
 */
function plainConsulNameIn(middle: string): string | undefined {
  const match = plainConsulName.exec(middle);
  // The metadata follows the real field, and can have any keys.
  return match && !middle.slice(0, match.index).includes('"metadata":') ? match[1] : undefined;
}

/** Returns the JSON text of the interfaces, unless the text is unusual, or has an escape that could hide its end. */
function interfacesIn(middle: string): string | undefined {
  return /^:(\{(?:"[^"\\]*":"[^"\\]*",?)*\})/.exec(middle)?.[1];
}

/** What a registration can share with another one. */
export type Shareable = Pick<PackedFields, 'profile' | 'end'>;

/** The earlier registrations of the same service. */
export interface Peers {
  readonly latest?: Shareable | undefined;
  withProfile(text: string): Shareable | undefined;
}

/** The values of the result depend only on the text of the registration, so they are equal on all members. */
export function pack(header: RegistrationHeader, peers?: Peers): PackedRegistration {
  if (header instanceof PackedRegistration) return header;
  const registration = unpackRegistration(header);
  const { profile, middle, end } = partsLike(peers?.latest, registration) ?? partsOf(registration, peers);
  return new PackedRegistration({
    profile,
    id: registration.id,
    middle: copyOf(middle),
    end,
    memoryBytes: memoryOf(registration),
    owningNode: owningNodeOf(registration),
    consulKeys: consulKeysOf(registration),
  });
}

type Parts = Pick<PackedFields, 'profile' | 'middle' | 'end'>;

function partsOf(registration: Registration, peers: Peers | undefined): Parts {
  const [json, head, profileText] = [
    registrationToJson(registration),
    headOf(registration),
    profileTextOf(registration),
  ];
  const peer = peers?.withProfile(profileText);
  const endAt = positionOfEnd(json) ?? json.length;
  const end = json.slice(endAt);
  return {
    profile: peer?.profile ?? parseProfile(profileText),
    middle: json.slice(json.startsWith(head) ? head.length : 0, endAt),
    end: peer?.end === end ? peer.end : copyOf(end),
  };
}

/** Returns the same as `partsOf` in a third of the time, if only the id and the addresses differ from those of the peer. */
function partsLike(peer: Shareable | undefined, registration: Registration): Parts | undefined {
  if (!peer?.profile.sharesEnd || endOf(registration)?.text !== peer.end) return undefined;
  const { profile, end } = peer;
  const { version, interfaces } = registration;
  const [types, known] = [Object.keys(interfaces), interfaceTypesOf(profile)];
  const isAlike =
    version === profile.version && types.length === known.length && types.every((type, at) => type === known[at]);
  return isAlike ? { profile, middle: `:${JSON.stringify(interfaces)}`, end } : undefined;
}

/** Returns the instance of a header. It never changes, and is the same object for equal headers while it is cached. */
export function instanceOf(header: InstanceHeader): Instance {
  if (!(header.registration instanceof PackedRegistration)) return header as Instance;
  const objects = objectCache.objectsOf(header.registration);
  if (!objects.instance || !isSameVersion(objects.instance, header))
    objects.instance = withRegistration(header, objects.registration);
  return objects.instance;
}

/** Returns what `instance-blocks.ts` stores for a registration, and parses nothing. */
export function textsOf(header: RegistrationHeader): RegistrationTexts {
  if (!(header instanceof PackedRegistration)) return textsOfRegistration(unpackRegistration(header));
  const { start, end, profile } = header;
  return profile.sharesEnd ? { start, end } : { start: start + end, end: '' };
}

/** Whether a registration is a row without any optional field, such as checks or the fields of Consul's API. */
export function isPlainRow(header: RegistrationHeader): boolean {
  return header instanceof PackedRegistration && header.profile.sharesEnd === true;
}

/** Works like `memoryOf`, and parses nothing. */
export function memoryOfHeader(header: RegistrationHeader): number {
  return header instanceof PackedRegistration ? header.memoryBytes : memoryOf(unpackRegistration(header));
}

/** Works like `estimateIndexMemory`, and parses nothing. */
export function indexMemoryOf(header: RegistrationHeader): number {
  if (!(header instanceof PackedRegistration)) return estimateIndexMemory(unpackRegistration(header));
  // The estimate counts the interfaces, and reads no address.
  return estimateIndexMemory(header.profile as Profile & Pick<Registration, 'interfaces'>);
}
