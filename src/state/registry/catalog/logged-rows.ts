/**
 * Reads the registration of a log entry. A new instance usually differs from a listed one of its service only in its id and
 * its addresses. Its row is then cut from the text, and shares all else, so that no member parses it.
 */

import { owningNodeOf } from '../../../shared/replicated/access/node-limits.ts';
import { type RegistrationHeader, unpackRegistration } from '../../../shared/replicated/instance-header.ts';
import type { Registration } from '../../../shared/replicated/records.ts';
import { checkSourcedRegistration } from '../../../shared/replicated/sources/source-puts.ts';
import {
  endOfText,
  registrationFromJson,
  registrationToJson,
} from '../../../shared/replicated/stored/logged-registration.ts';
import { estimateMemory } from '../../../shared/replicated/stored/memory-estimate.ts';
import { maxSharedTextLength } from '../../../shared/replicated/stored/metadata-interner.ts';
import { isInstanceId } from '../../../shared/replicated/validation/registration-schemas.ts';
import { checkRegistration, hasPlainAddresses } from '../../../shared/replicated/validation/validation.ts';
import { PackedRegistration, type Peers } from './packed-registration.ts';
import { profileTextOf } from './profiles.ts';

export interface Services {
  service(name: string): Peers | undefined;
}

/** A JSON string in ASCII without an escape. Its positions in the text are also those in the bytes. */
const plain = '"[ !#-[\\]-~]*"';

/** Matches a text up to its metadata, if it has no optional field. The groups leave out the id and the addresses. */
const usualStart = new RegExp(
  `^(\\{"name":(${plain})),"id":(${plain})(,"version":${plain},"interfaces")(:\\{(?:${plain}:${plain},?)+\\})(?=,"metadata":)`,
);

const addresses = /("[^"]*":)"[^"]*"/g;

/**
 * The result has the same values whatever `services` contains. Without them, it is a parsed registration.
 * @throws Error if the bytes are not a registration
 */
export function readRegistration(bytes: Buffer, services?: Services): RegistrationHeader {
  const json = bytes.toString();
  return (services && rowLikeListed(bytes, json, services)) ?? registrationFromJson(json);
}

function rowLikeListed(bytes: Buffer, json: string, services: Services): PackedRegistration | undefined {
  const match = json.length <= maxSharedTextLength ? usualStart.exec(json) : null;
  if (!match) return undefined;
  const [{ length: endAt }, upToName = '', name = '', id = '', afterId = '', middle = ''] = match;
  const peers = services.service(name.slice(1, -1));
  const peer = peers?.latest;
  // The text of a profile begins like that of its registrations, but has no id and empty addresses.
  if (!peer?.profile.sharesEnd || !peer.profile.text.startsWith(upToName + afterId + middle.replace(addresses, '$1""')))
    return undefined;
  const ownEnd = json.slice(endAt);
  const isSameEnd = ownEnd === peer.end;
  const end = endOfText(isSameEnd ? peer.end : ownEnd);
  if (!end) return undefined;
  const { name: service, version, interfaces } = peer.profile;
  const blank = { name: service, version, interfaces, metadata: end.metadata, ttl: end.ttl } as Registration;
  const profile = isSameEnd ? peer.profile : peers?.withProfile(profileTextOf(blank, true))?.profile;
  if (!profile) return undefined;
  const idAt = upToName.length + ',"id":'.length;
  return new PackedRegistration({
    profile,
    // A substring would keep the whole text in memory.
    id: bytes.toString('latin1', idAt + 1, idAt + id.length - 1),
    middle: bytes.toString('latin1', endAt - middle.length, endAt),
    end: isSameEnd ? peer.end : end.text,
    memoryBytes: estimateMemory(blank, json, end.metadataBytes),
    owningNode: owningNodeOf(blank),
    consulKeys: undefined,
  });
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
