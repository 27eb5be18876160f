import { loadCodec } from '../../consensus/log-encoding/load-proto.ts';
import type { Command, Stamp } from '../../shared/replicated/machine.ts';
import type { Services } from './catalog/logged-rows.ts';
import type { ClientCommand, CommandSender, WireBodies } from './command-codecs.ts';
import { codecOf, commandTypes } from './command-table.ts';
import { boundaryOf } from './environment-boundary.ts';

export type { ClientCommand } from './command-codecs.ts';
export { maxLeasesPerCommand, maxReportsPerCommand } from './command-table.ts';

import { type NodeLimit, type NodeLimited, nodeLimitOf } from '../../shared/replicated/access/node-limits.ts';

/** The size limit of a client's command without its stamp. The largest heartbeat command takes about 64 KiB. */
export const maxCommandBytes = 128 * 1024;

/** A transaction of keys may be larger: its values take up to 512 KiB, and its keys up to 256 KiB. So may a part of the rosters. */
const maxKeysCommandBytes = 800 * 1024;

const maxSourceCommandBytes = 656 * 1024;

const maxRequestIdCharacters = 64;

/** The name of who requested a command is limited in length, because the history stores it with each change. */
export const maxActorCharacters = 100;

const noActor = {};

interface WireCommand extends WireBodies {
  readonly requestId?: string;
  readonly actor?: string | undefined;
  readonly within?: { readonly environments: readonly string[] } | null;
  readonly onNode?: NodeLimit | null;
  readonly stamp?: Stamp | null;
}

export interface DecodedCommand {
  /** The id that identifies retries of a request. It is `null` for a command that the leader created itself. */
  readonly requestId: string | null;
  readonly stamp: Stamp;
  readonly command: Command;
}

// Unknown fields are refused, because ignoring one would make this member's state differ from that of a newer release.
const codec = loadCodec<WireCommand>('command.proto', 'manifest.log.v1.Command', 'reject');
const requestIds = loadCodec<{ readonly requestId: string }>('command.proto', 'manifest.log.v1.RequestId');

/**
 * @param requestId empty for a leader's own commands
 * @param stamp added by the leader; a command without a stamp is on its way to the leader
 * @throws Error when a heartbeat command's leases do not ascend
 */
export function encodeCommand(requestId: string, command: Command, stamp?: Stamp): Uint8Array {
  const actor = 'actor' in command ? command.actor : undefined;
  const { field, toWire } = codecOf(command.type);
  const environments = boundaryOf(command);
  const wire: WireCommand = {
    requestId,
    actor,
    within: environments ? { environments } : null,
    onNode: nodeLimitOf(command) ?? null,
    stamp: stamp ?? null,
  };
  (wire as Record<typeof field, unknown>)[field] = toWire(command);
  return codec.encode(wire);
}

/**
 * Returns a function that adds the stamp to an encoded command without encoding it again. This works because
 * concatenated protobuf messages decode as one message. The stamp comes first, so that no bytes follow the command that
 * could change how it is decoded after it was validated.
 */
export function stamping(stamp: Stamp): (command: Uint8Array) => Uint8Array {
  const bytes = codec.encode({ stamp });
  return (command) => Buffer.concat([bytes, command]);
}

/**
 * @param services the listed services, with which a registration shares its row. They change no value of the result
 * @throws Error when the bytes are not a stamped command that this version knows
 */
export function decodeCommand(bytes: Uint8Array, services?: Services): DecodedCommand {
  const wire = codec.decode(bytes);
  if (!wire.stamp) throw new Error('It has no stamp.');
  return {
    requestId: wire.requestId || null,
    stamp: wire.stamp,
    command: withNodeLimit(decodeWireCommand(wire, services), wire),
  };
}

/** The request id of an encoded command, without decoding the rest; empty for a leader's own commands. */
export function requestIdOf(bytes: Uint8Array): string {
  return requestIds.decode(bytes).requestId;
}

/**
 * Decodes a client's command, and validates everything that the state machine relies on. Any member may have sent the
 * command, including a member that runs another release.
 * @throws Error or RegistryError if the command must not enter the log
 */
export function decodeClientCommand(requestId: string, bytes: Uint8Array, services?: Services): ClientCommand {
  const isLarge = bytes.length > maxCommandBytes && bytes.length <= maxKeysCommandBytes && mayBeLarge(bytes);
  if (bytes.length > maxCommandBytes && !isLarge)
    throw new Error(`It has ${bytes.length} bytes, more than ${maxCommandBytes}.`);
  const wire = codec.decode(bytes);
  if (requestId === '' || requestId.length > maxRequestIdCharacters || wire.requestId !== requestId) {
    throw new Error('Its request id is missing, too long or not the one that it was sent with.');
  }
  if (wire.stamp) throw new Error('It has a stamp, which only the leader may add.');
  if ((wire.actor?.length ?? 0) > maxActorCharacters) throw new Error('Its actor is too long.');
  const command = decodeWireCommand(wire, services);
  const { check } = codecOf(command.type);
  if (check === null) throw new Error(`Only a leader makes commands of type '${command.type}'.`);
  check(command, services);
  return withNodeLimit(command, wire) as ClientCommand;
}

const codecs = commandTypes.map(codecOf);

/** Whether the bytes are a command with heartbeats. They need not have been validated. */
export function isHeartbeats(bytes: Uint8Array): boolean {
  try {
    return Boolean(codec.decode(bytes).heartbeats);
  } catch {
    return false;
  }
}

function mayBeLarge(bytes: Uint8Array): boolean {
  try {
    const { transactKeys, changeSource, alignRosters } = codec.decode(bytes);
    return Boolean(transactKeys ?? alignRosters ?? (changeSource && bytes.length <= maxSourceCommandBytes));
  } catch {
    return false;
  }
}

function requesterOf({ actor, within }: WireCommand): CommandSender {
  const named = actor ? { actor } : noActor;
  return within ? { ...named, within: within.environments } : named;
}

/** Any command can have this limit, so the codecs of the commands neither decode nor validate it. */
function withNodeLimit(command: Command, { onNode }: WireCommand): Command & NodeLimited {
  return onNode ? { ...command, onNode } : command;
}

function decodeWireCommand(wire: WireCommand, services: Services | undefined): Command {
  for (const { field, fromWire } of codecs) {
    const body = wire[field];
    if (body) return fromWire(body, requesterOf(wire), services);
  }
  throw new Error('Its type is unknown to this version.');
}
