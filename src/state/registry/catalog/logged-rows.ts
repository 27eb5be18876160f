/**
 * Reads the registration of a log entry. A new instance usually differs from a listed one of its service only in its id and
 * its addresses. Its row is then cut from the text, and shares all else, so that no member parses it.
 */

import { RecentMap } from '../../../shared/base/recent-map.ts';
import { owningNodeOf } from '../../../shared/replicated/access/node-limits.ts';
import { type RegistrationHeader, unpackRegistration } from '../../../shared/replicated/instance-header.ts';
import type { Registration } from '../../../shared/replicated/records.ts';
import { checkSourcedRegistration } from '../../../shared/replicated/sources/source-puts.ts';
import {
  registrationFromJson,
  registrationToJson,
  startOf,
} from '../../../shared/replicated/stored/logged-registration.ts';
import { estimateMemory, estimateTextMemory } from '../../../shared/replicated/stored/memory-estimate.ts';
import { maxSharedTextLength, parseEnd, positionOfEnd } from '../../../shared/replicated/stored/metadata-interner.ts';
import { isInstanceId } from '../../../shared/replicated/validation/registration-schemas.ts';
import { checkRegistration, hasPlainAddresses } from '../../../shared/replicated/validation/validation.ts';
import { type PackedFields, PackedRegistration, type Peers, type Shareable } from './packed-registration.ts';
import { type Profile, profileTextOf } from './profiles.ts';

export interface Services {
  service(name: string): Peers | undefined;
}

/** What the registrations of one profile have in common. */
interface Pattern {
  /** The text before the end, split at the id and at each address. */
  readonly parts: readonly string[];
  latest: Shared | undefined;
}

/** The values that follow from the end of a text. */
interface Shared extends Pick<PackedFields, 'profile' | 'end' | 'owningNode'> {
  /** The result of `memoryOf` without the share of the text. */
  readonly bytesWithoutText: number;
}

/** This cache changes no result. Only short texts get a pattern, so each takes at most a few KB. */
const patterns = new RecentMap<Profile, Pattern>(4_000);

const beforeMiddle = '"interfaces"';
const beforeName = '{"name":"';

/** Finds what keeps a text from being cut: an escape, or a character whose position in the bytes is another one. */
const unusualCharacter = /[^ -[\]-~]/;

/**
 * The result has the same values whatever `services` contains. Without them, it is a parsed registration.
 * @throws Error if the bytes are not a registration
 */
export function readRegistration(bytes: Buffer, services?: Services): RegistrationHeader {
  const json = bytes.toString();
  return (services && rowLikeListed(bytes, json, services)) ?? registrationFromJson(json);
}

function rowLikeListed(bytes: Buffer, json: string, services: Services): PackedRegistration | undefined {
  const peers = services.service(json.slice(beforeName.length, json.indexOf('"', beforeName.length)));
  const peer = peers?.latest;
  if (!peers || !peer?.profile.sharesEnd || json.length > maxSharedTextLength) return undefined;
  const pattern = patterns.get(peer.profile) ?? newPattern(peer.profile);
  // Each gap between two parts is one string: first the id, and then the addresses.
  let [at, idAt, idEnd] = [0, 0, 0];
  for (const part of pattern.parts) {
    if (at > 0) at = json.indexOf('"', at);
    if (at < 0 || !json.startsWith(part, at)) return undefined;
    idEnd ||= at;
    at += part.length;
    idAt ||= at;
  }
  if (unusualCharacter.test(json.slice(0, at))) return undefined;
  const end = json.slice(at);
  if (pattern.latest?.end !== end) pattern.latest = sharedValues(peer, end, peers);
  const known = pattern.latest;
  if (!known) return undefined;
  return new PackedRegistration({
    profile: known.profile,
    // A substring would keep the whole text in memory.
    id: bytes.toString('latin1', idAt, idEnd),
    middle: bytes.toString('latin1', json.indexOf(beforeMiddle, idEnd) + beforeMiddle.length, at),
    end: known.end,
    memoryBytes: known.bytesWithoutText + estimateTextMemory(json),
    owningNode: known.owningNode,
    consulKeys: undefined,
  });
}

function newPattern(profile: Profile): Pattern {
  const { name, version, interfaces } = profile;
  // The id and the addresses are the only empty strings of this text.
  const start = startOf({ name, id: '', version, interfaces } as Registration);
  const pattern = { parts: start.split(/(?<=:")(?=")/), latest: undefined };
  patterns.set(profile, pattern);
  return pattern;
}

/** An instance with metadata of its own has another end, and still the same profile, unless an indexed value differs. */
function sharedValues(peer: Shareable, text: string, peers: Peers): Shared | undefined {
  const end = positionOfEnd(text) === 0 ? parseEnd(text) : null;
  if (!end) return undefined;
  const { name, version, interfaces } = peer.profile;
  const blank = { name, version, interfaces, metadata: end.metadata, ttl: end.ttl } as Registration;
  const like = text === peer.end ? peer : peers.withProfile(profileTextOf(blank, true));
  return (
    like && {
      profile: like.profile,
      end: like.end === text ? like.end : end.text,
      bytesWithoutText: estimateMemory(blank, '', end.metadataBytes),
      owningNode: owningNodeOf(blank),
    }
  );
}

/**
 * Validates the result of `readRegistration` before it enters the log.
 * @throws RegistryError naming the field
 */
export function checkLogged(header: RegistrationHeader, services?: Services): void {
  // All other parts of such a row are those of a listed instance.
  const isLikeListed =
    header instanceof PackedRegistration && header.end === services?.service(header.name)?.latest?.end;
  if (isLikeListed && isInstanceId(header.id) && hasPlainAddresses(JSON.parse(header.middle.slice(1)))) return;
  const registration = header instanceof PackedRegistration ? header.peek() : unpackRegistration(header);
  // An update of a source's instance enters the log, so that the state machine refuses it with the name of the source.
  if (registration.source !== undefined || registration.reported !== undefined) checkSourcedRegistration(registration);
  else checkRegistration(registration, registrationToJson(registration));
}
