import { inOwnMemory } from '../../shared/base/own-memory.ts';
import { partsOf, readBlock } from '../log-encoding/block.ts';
import { loadCodec } from '../log-encoding/load-proto.ts';
import { memberIds } from '../raft/membership.ts';
import type { Entry, Membership, Role } from '../raft/types.ts';
import type { PeerIdentity, PeerMessage } from './transport.ts';

/** The messages that one member sends to another in one gRPC message, with their envelope. */
export interface PeerBatch {
  readonly sender: PeerIdentity;
  readonly to: string;
  readonly protocolVersion: number;
  readonly messages: readonly PeerMessage[];
}

export interface DecodedBatch extends PeerBatch {
  /** The number of messages that were skipped because their kind is unknown. They come from a newer release. */
  readonly unknownKinds: number;
}

type Fields = Record<string, unknown>;

interface WireBatch {
  readonly clusterId: string;
  readonly from: string;
  readonly to: string;
  readonly incarnation: string;
  readonly protocolVersion: number;
  readonly messages: readonly Record<string, Fields>[];
}

const codec = loadCodec<WireBatch>('raft.proto', 'manifest.raft.v1.PeerBatch');

/** Which field of the oneof carries which type of message. */
const fieldOf: Readonly<Record<PeerMessage['type'], string>> = {
  'pre-vote-request': 'preVoteRequest',
  'vote-request': 'voteRequest',
  'pre-vote-response': 'preVoteResponse',
  'vote-response': 'voteResponse',
  'append-request': 'appendRequest',
  'append-response': 'appendResponse',
  'heartbeat-request': 'heartbeatRequest',
  'heartbeat-response': 'heartbeatResponse',
  'timeout-now': 'timeoutNow',
  'read-index-request': 'readIndexRequest',
  'read-index-response': 'readIndexResponse',
  'forward-commands': 'forwardCommands',
  'forward-rejected': 'forwardRejected',
  'snapshot-chunk': 'snapshotChunk',
  'snapshot-ack': 'snapshotAck',
  'member-report': 'memberReport',
  'different-history': 'differentHistory',
  introduction: 'introduction',
  'operator-request': 'operatorRequest',
  'history-request': 'historyRequest',
  'history-page': 'historyPage',
  'confirm-checks': 'confirmChecks',
  'checks-confirmed': 'checksConfirmed',
};
const typeOf = new Map(Object.entries(fieldOf).map(([type, field]) => [field, type as PeerMessage['type']]));

const roles: ReadonlySet<unknown> = new Set<Role>(['follower', 'pre-candidate', 'candidate', 'leader']);

/**
 * The most members that an introduction may list, because its receiver connects to each of them. A real cluster has
 * fewer: the peer port would not have enough connections.
 */
const maxMembers = 100;

/**
 * The most load figures in a member report, which the receiver keeps for two minutes. The limit leaves room for later
 * releases.
 */
const maxFigures = 100;

/**
 * The most log entries in one received batch. Members send 64 KiB of entries at a time, which is at most 6,000 entries.
 */
const maxEntries = 20_000;

/**
 * The limit for timestamps in reports. The status formats them as dates, and `Date` ends at about eight times this
 * value.
 */
const latestMs = 1e15;

/** Encodes a batch as protobuf. Each payload is copied only once, into the result. */
export function encodeBatch({ sender, to, protocolVersion, messages }: PeerBatch): Uint8Array {
  return codec.encode({
    clusterId: sender.clusterId,
    from: sender.nodeId,
    to,
    incarnation: sender.incarnation,
    protocolVersion,
    messages: messages.map((message) => ({ [fieldOf[message.type]]: toWire(message) })),
  });
}

/**
 * Payloads are views of `bytes`, except for log entries in small messages.
 * @throws Error if the bytes are not a batch, or a message in it is invalid
 */
export function decodeBatch(bytes: Uint8Array): DecodedBatch {
  const { clusterId, from, to, incarnation, protocolVersion, messages: wireMessages } = codec.decode(bytes);
  const messages: PeerMessage[] = [];
  let entriesLeft = maxEntries;
  for (const wireMessage of wireMessages) {
    const [field = ''] = Object.keys(wireMessage);
    const type = typeOf.get(field);
    const fields = wireMessage[field];
    if (!type || !fields) continue;
    const message =
      type === 'append-request' ? appendFrom(fields, from, to, entriesLeft) : fromWire(type, fields, from, to);
    if (message.type === 'append-request') entriesLeft -= message.entries.length;
    messages.push(message);
  }
  return {
    sender: { clusterId, nodeId: from, incarnation },
    to,
    protocolVersion,
    messages,
    unknownKinds: wireMessages.length - messages.length,
  };
}

/** Converts a message to its protobuf fields. Most messages need no change. Sender and receiver are in the envelope. */
function toWire(message: PeerMessage): Fields {
  switch (message.type) {
    case 'append-request': {
      const { term, prevLogIndex, prevLogTerm, commitIndex, commitOnly, entries } = message;
      return { term, prevLogIndex, prevLogTerm, commitIndex, commitOnly, blocks: partsOf(entries) };
    }
    case 'read-index-response':
      return {
        term: message.term,
        context: message.context,
        confirmed: message.index !== null,
        index: message.index ?? 0,
      };
    case 'member-report':
      return { ...message, leaderId: message.leaderId ?? '' };
    default:
      return message as unknown as Fields;
  }
}

/**
 * Converts decoded fields to a message in place. Nothing else refers to them, and a copy would cost more than the
 * decoding.
 */
function fromWire(type: PeerMessage['type'], fields: Fields, from: string, to: string): PeerMessage {
  fields.type = type;
  const message = (own: Fields) => Object.assign(fields, own) as unknown as PeerMessage;
  switch (type) {
    case 'read-index-response': {
      const { term, context, confirmed, index } = fields;
      return { type, from, to, term, context, index: confirmed ? index : null } as PeerMessage;
    }
    case 'member-report':
      if (!roles.has(fields.role)) throw new Error(`A member reports the unknown role '${String(fields.role)}'.`);
      checkTimes(fields, ['wallMs', 'leadsSinceMs', 'snapshotWallMs']);
      if (fields.leaseClock) checkTimes(fields.leaseClock as Fields, ['slowSinceMs', 'heldSinceMs']);
      if ((fields.load as number[]).length > maxFigures)
        throw new Error(`A member reports more than ${maxFigures} figures.`);
      return message({ leaderId: fields.leaderId || null });
    case 'snapshot-chunk':
      if (!(fields.snapshot as Fields | null)?.membership)
        throw new Error('A snapshot chunk lacks the metadata of its snapshot.');
      return message({});
    case 'introduction':
      if (fields.membership && memberIds(fields.membership as Membership).length > maxMembers)
        throw new Error(`An introduction names more than ${maxMembers} members.`);
      // A member of 0.9.0 sends a role without `joins`.
      return message(fields.role ? { joins: true } : {});
    case 'forward-commands':
    case 'forward-rejected':
    case 'snapshot-ack':
    case 'different-history':
    case 'operator-request':
    case 'history-request':
    case 'history-page':
    case 'confirm-checks':
    case 'checks-confirmed':
      return message({});
    default:
      return message({ from, to });
  }
}

function checkTimes(fields: Fields, names: readonly string[]): void {
  for (const field of names) {
    if (!(Math.abs(fields[field] as number) < latestMs))
      throw new Error(`A member reports an invalid time in ${field}.`);
  }
}

/** @param most the limit for the number of entries in this request */
function appendFrom(fields: Fields, from: string, to: string, most: number): PeerMessage {
  const { term, prevLogIndex, prevLogTerm, commitIndex, commitOnly, blocks } = fields;
  const entries: Entry[] = [];
  for (const block of blocks as Buffer[]) {
    const firstIndex = (prevLogIndex as number) + entries.length + 1;
    for (const entry of readBlock(inOwnMemory(block), firstIndex, most - entries.length)) entries.push(entry);
  }
  return {
    type: 'append-request',
    from,
    to,
    term,
    prevLogIndex,
    prevLogTerm,
    commitIndex,
    commitOnly,
    entries,
  } as PeerMessage;
}
