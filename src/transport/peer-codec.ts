import { partsOf, readBlock } from '../codec/block.ts';
import { loadCodec } from '../codec/load-proto.ts';
import { inOwnMemory } from '../codec/own-memory.ts';
import { memberIds } from '../raft/membership.ts';
import type { Entry, Membership, Role } from '../raft/types.ts';
import type { PeerIdentity, PeerMessage } from './transport.ts';

/** A batch as it travels. */
export interface PeerBatch {
  readonly sender: PeerIdentity;
  readonly to: string;
  readonly protocolVersion: number;
  readonly messages: readonly PeerMessage[];
}

/** A batch as it arrived. */
export interface DecodedBatch extends PeerBatch {
  /** Messages of kinds that this version does not know: a later one sent them, and they were left out. */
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

/** More than the peer port has connections for. The receiver of an introduction connects to each member in it. */
const mostMembers = 100;

/** Leaves room for later releases. The receiver keeps the figures of each report for two minutes. */
const mostFigures = 100;

/** In one batch. Members send 64 KiB of entries at a time, which are at most 6,000. */
const mostEntries = 20_000;

/** The status shows reported times, and dates end at about eight times this value. */
const latestMs = 1e15;

/** Payloads are copied once, into the batch. */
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
 * @throws Error when the bytes are no batch, or a message in it lacks what it cannot be read without
 */
export function decodeBatch(bytes: Uint8Array): DecodedBatch {
  const { clusterId, from, to, incarnation, protocolVersion, messages: wireMessages } = codec.decode(bytes);
  const messages: PeerMessage[] = [];
  let entriesLeft = mostEntries;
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

/** The fields of most messages are the same on both sides; sender and receiver are in the envelope. */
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
    case 'introduction':
      // Older releases skip the role, and would add a voter.
      return { ...message, joins: message.joins && !message.role };
    default:
      return message as unknown as Fields;
  }
}

/** The decoded fields become the message: nobody else has them, and to copy them costs more than to decode them did. */
function fromWire(type: PeerMessage['type'], fields: Fields, from: string, to: string): PeerMessage {
  fields.type = type;
  const message = (own: Fields) => Object.assign(fields, own) as unknown as PeerMessage;
  switch (type) {
    case 'read-index-response': {
      const { term, context, confirmed, index } = fields;
      return { type, from, to, term, context, index: confirmed ? index : null } as PeerMessage;
    }
    case 'member-report':
      if (!roles.has(fields.role))
        throw new Error(`A member reports the role '${String(fields.role)}', which is none.`);
      checkTimes(fields, ['wallMs', 'leadsSinceMs', 'snapshotWallMs']);
      if (fields.leaseClock) checkTimes(fields.leaseClock as Fields, ['slowSinceMs', 'heldSinceMs']);
      if ((fields.load as number[]).length > mostFigures)
        throw new Error(`A member reports more than ${mostFigures} figures.`);
      return message({ leaderId: fields.leaderId || null });
    case 'snapshot-chunk':
      if (!(fields.snapshot as Fields | null)?.membership) throw new Error('A snapshot chunk names no snapshot.');
      return message({});
    case 'introduction':
      if (fields.membership && memberIds(fields.membership as Membership).length > mostMembers)
        throw new Error(`An introduction names more than ${mostMembers} members.`);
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
    if (!(Math.abs(fields[field] as number) < latestMs)) throw new Error(`A member reports no time as ${field}.`);
  }
}

/** @param most entries that are read */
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
