import protobuf from 'protobufjs';
import { describe, expect, it } from 'vitest';
import { entryOverheadBytes, partsOf, sealBlock } from '../../../src/consensus/log-encoding/block.ts';
import { loadCodec } from '../../../src/consensus/log-encoding/load-proto.ts';
import type { AppendRequest, Entry } from '../../../src/consensus/raft/types.ts';
import { decodeBatch, encodeBatch } from '../../../src/consensus/transport/peer-codec.ts';
import type { PeerMessage, SnapshotChunk } from '../../../src/consensus/transport/transport.ts';
import { from, messageTypes, randomMessage, SeededRandom, to } from './random-messages.ts';

const sender = { clusterId: 'cluster-1', nodeId: from, incarnation: 'f00d' };
const wire = loadCodec('raft.proto', 'manifest.raft.v1.PeerBatch');

function encode(...messages: readonly PeerMessage[]): Uint8Array {
  return encodeBatch({ sender, to, protocolVersion: 1, messages });
}

function chunkOf(data: Uint8Array): SnapshotChunk {
  const membership = { voters: ['a'], votersOutgoing: [], learners: [], learnersNext: [], joined: [] };
  return {
    type: 'snapshot-chunk',
    term: 1,
    snapshot: { index: 9, term: 1, membership },
    chunkCount: 1,
    sizeBytes: data.length,
    checksum: 1,
    chunkIndex: 0,
    chunkChecksum: 1,
    data,
  };
}

describe('a batch that is encoded and decoded', () => {
  it.each(messageTypes)('gives the same %s', (type) => {
    const random = new SeededRandom(20_261_124);
    for (let round = 0; round < 300; round++) {
      const message = randomMessage(type, random);
      expect(decodeBatch(encode(message)).messages).toStrictEqual([message]);
    }
  });

  it('keeps the order of messages of every kind', () => {
    const random = new SeededRandom(7);
    const messages = [...messageTypes, ...messageTypes.toReversed()].map((type) => randomMessage(type, random));
    expect(decodeBatch(encode(...messages)).messages).toStrictEqual(messages);
  });

  it('takes a role for a request to join, as a member of 0.9.0 means it', () => {
    const bytes = wire.encode({ messages: [{ introduction: { role: 'standby', joins: false } }] });
    expect(decodeBatch(bytes).messages).toMatchObject([{ role: 'standby', joins: true }]);
  });

  it('keeps its envelope, and may be empty', () => {
    const batch = { sender, to, protocolVersion: 77, messages: [] };
    expect(decodeBatch(encodeBatch(batch))).toStrictEqual({ ...batch, unknownKinds: 0 });
  });

  it('shares its payloads with the bytes that it came in', () => {
    const bytes = encode(chunkOf(Buffer.alloc(100_000, 7)));
    const [message] = decodeBatch(bytes).messages;
    const data = (message as SnapshotChunk).data;
    expect(data.buffer).toBe(bytes.buffer);
    expect(data.length).toBe(100_000);
  });

  it('keeps no more memory than the log entries in it need', () => {
    const entry: Entry = { index: 1, term: 1, kind: 'command', data: Buffer.from('short') };
    const request = randomMessage('append-request', new SeededRandom(1)) as AppendRequest;
    const [message] = decodeBatch(encode({ ...request, prevLogIndex: 0, entries: [entry] })).messages;
    expect((message as AppendRequest).entries[0]?.data.buffer.byteLength).toBe(5 + entryOverheadBytes);
  });
});

describe('a batch of a later version', () => {
  /** A batch with a kind of message, number 999, that this version has no name for, between two that it knows. */
  function batchWithUnknownKind(): Uint8Array {
    const known = encode({ type: 'timeout-now', from, to, term: 4 });
    const unknown = protobuf.Writer.create()
      .uint32((6 << 3) | 2)
      .fork()
      .uint32((999 << 3) | 2)
      .string('news')
      .ldelim();
    // Repeated fields may come in pieces: concatenated messages are one message.
    return Buffer.concat([known, unknown.finish(), encode({ type: 'timeout-now', from, to, term: 5 })]);
  }

  it('loses only the messages of an unknown kind, and reports how many', () => {
    const { messages, unknownKinds } = decodeBatch(batchWithUnknownKind());
    expect(messages).toStrictEqual([
      { type: 'timeout-now', from, to, term: 4 },
      { type: 'timeout-now', from, to, term: 5 },
    ]);
    expect(unknownKinds).toBe(1);
  });

  it('may have fields that this version does not know', () => {
    const extra = protobuf.Writer.create()
      .uint32((500 << 3) | 2)
      .string('news')
      .finish();
    const message: PeerMessage = { type: 'timeout-now', from, to, term: 4 };
    expect(decodeBatch(Buffer.concat([encode(message), extra])).messages).toStrictEqual([message]);
  });
});

describe('bytes that are no batch', () => {
  it('are an error when they are not protobuf', () => {
    expect(() => decodeBatch(Buffer.from('GET / HTTP/1.1\r\n'))).toThrow();
  });

  it('are an error when they end in the middle of a message', () => {
    const bytes = encode(chunkOf(Buffer.alloc(50, 1)));
    const envelopeBytes = encode().length;
    for (let length = bytes.length - 1; length > envelopeBytes; length--) {
      expect(() => decodeBatch(bytes.subarray(0, length)), `${length} of ${bytes.length} bytes`).toThrow();
    }
  });

  it('are an error when an entry was damaged after its leader had encoded it', () => {
    const entries = sealBlock([{ index: 1, term: 1, kind: 'command', data: Buffer.from('text') }]);
    const request = {
      ...(randomMessage('append-request', new SeededRandom(1)) as AppendRequest),
      prevLogIndex: 0,
      entries,
    };
    entries[0]?.data.fill(0);
    expect(() => decodeBatch(encode(request))).toThrow('entry 1 fails the checksum that its leader computed');
  });

  it('are an error when all of their messages together have so many entries that they could exhaust the heap', () => {
    const empty = { term: 1, kind: 'command', data: Buffer.alloc(0) } as const;
    const blocks = partsOf(sealBlock(Array.from({ length: 12_000 }, (_, at) => ({ ...empty, index: at + 1 }))));
    const message = { appendRequest: { blocks } };
    expect(decodeBatch(wire.encode({ messages: [message] })).messages).toHaveLength(1);
    expect(() => void decodeBatch(wire.encode({ messages: [message, message] }))).toThrow('too many entries');
  });

  it('are an error when a snapshot chunk names no snapshot, or one without members', () => {
    for (const snapshot of [undefined, { index: 4, term: 1 }]) {
      const bytes = wire.encode({ messages: [{ snapshotChunk: { term: 1, ...(snapshot && { snapshot }) } }] });
      expect(() => decodeBatch(bytes)).toThrow('lacks the metadata of its snapshot');
    }
  });

  it('are an error when they have so many fields that decoding could exhaust the heap', () => {
    const empty = Array<object>(60_000).fill({});
    for (const messages of [empty, [{ appendRequest: { blocks: Array(60_000).fill(Buffer.alloc(0)) } }]]) {
      expect(() => void decodeBatch(wire.encode({ messages }))).toThrow('too many fields');
    }
  });

  it('are no error when they reject all writes that a member can have in progress', () => {
    const requestIds = Array<string>(10_000).fill('r'.repeat(64));
    expect(decodeBatch(wire.encode({ messages: [{ forwardRejected: { requestIds } }] })).messages).toHaveLength(1);
  });

  it('are an error when an introduction names more members than a cluster can have', () => {
    const learners = Array.from({ length: 5_000 }, (_, i) => `node-${i}`);
    const bytes = wire.encode({ messages: [{ introduction: { membership: { voters: ['a'], learners } } }] });
    expect(() => void decodeBatch(bytes)).toThrow('more than 100 members');
  });

  it.each(['wallMs', 'leadsSinceMs', 'snapshotWallMs'])('are an error when %s of a report is no time', (field) => {
    for (const value of [Number.NaN, 1e300, -1e300]) {
      const bytes = wire.encode({ messages: [{ memberReport: { role: 'follower', [field]: value } }] });
      expect(() => decodeBatch(bytes)).toThrow(field);
    }
  });

  it('are an error when a report has so many figures that their history could exhaust the heap', () => {
    const bytes = wire.encode({ messages: [{ memberReport: { role: 'follower', load: Array(1_000).fill(0.5) } }] });
    expect(() => void decodeBatch(bytes)).toThrow('more than 100 figures');
  });

  it('are an error when a member reports a role that is none', () => {
    const bytes = wire.encode({ messages: [{ memberReport: { role: 'emperor' } }] });
    expect(() => decodeBatch(bytes)).toThrow("'emperor'");
  });
});

it('an entry that is encoded for two followers is left as it was', () => {
  const entry: Entry = Object.freeze({ index: 1, term: 1, kind: 'command', data: Buffer.from('payload') });
  const request: AppendRequest = {
    type: 'append-request',
    from,
    to,
    term: 1,
    prevLogIndex: 0,
    prevLogTerm: 0,
    commitIndex: 0,
    entries: Object.freeze([entry]),
    commitOnly: false,
  };
  expect(decodeBatch(encode(request, request)).messages).toEqual([request, request]);
  expect(entry).toStrictEqual({ index: 1, term: 1, kind: 'command', data: Buffer.from('payload') });
});

it('a snapshot that is sent keeps that an address is from the --peers of the leader', () => {
  const chunk = chunkOf(new Uint8Array(1));
  const joined = [{ id: 'a', incarnation: 'a1', address: 'a.test:1', isConfigured: true }];
  const snapshot = { ...chunk.snapshot, membership: { ...chunk.snapshot.membership, joined } };
  expect(decodeBatch(encode({ ...chunk, snapshot })).messages).toMatchObject([{ snapshot }]);
});
