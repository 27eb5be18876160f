import { expect, test } from 'vitest';
import {
  DamagedBlockError,
  partsOf,
  readBlock,
  readStoredBlock,
  sealBlock,
} from '../../../src/consensus/log-encoding/block.ts';
import { checksum } from '../../../src/consensus/log-encoding/checksum.ts';
import type { AppendRequest, Entry } from '../../../src/consensus/raft/types.ts';
import { encodeFrame, readEntries, readHeader } from '../../../src/consensus/storage/frame.ts';
import { decodeBatch, encodeBatch } from '../../../src/consensus/transport/peer-codec.ts';

const plain: readonly Entry[] = [
  { index: 8, term: 2, kind: 'term-opening', data: Buffer.from('open') },
  { index: 9, term: 2, kind: 'command', data: Buffer.alloc(0) },
  { index: 10, term: 2 ** 40, kind: 'membership', data: Buffer.from('members') },
];
const before = { index: 7, term: 1 };
const hardState = { term: 2 ** 40, votedFor: 'a', commitIndex: 7 };
const bytesOf = (entries: readonly Entry[]) => Buffer.concat(partsOf(entries));

test('the same bytes go over the network, to the disk and into memory', () => {
  const entries = sealBlock(plain);
  const [block = Buffer.alloc(0), ...others] = partsOf(entries);
  expect(others).toEqual([]);
  expect(entries.map(({ data }) => data.buffer)).toSatisfy((all: unknown[]) =>
    all.every((each) => each === block.buffer),
  );

  const addressed = { type: 'append-request', from: 'a', to: 'b', term: hardState.term } as const;
  const request = { ...addressed, prevLogIndex: 7, prevLogTerm: 1, commitIndex: 7, entries };
  const sender = { clusterId: 'test', nodeId: 'a', incarnation: '1' };
  const sent = encodeBatch({ sender, to: 'b', protocolVersion: 1, messages: [request] });
  expect(Buffer.from(sent).includes(block)).toBe(true);

  const received = (decodeBatch(sent).messages[0] as AppendRequest).entries;
  const frame = encodeFrame(0, 1, 0, { hardState, before, entries: received });
  expect(frame.subarray(-block.length)).toEqual(block);
  const header = readHeader(frame, 0, 0);
  expect(header && readEntries(frame, 0, header)).toEqual(plain);
});

test('a block keeps no more memory than it needs', () => {
  expect(sealBlock(plain)[0]?.data.buffer.byteLength).toBe(bytesOf(plain).length);
});

test('a block can be divided after any entry, and joined with others', () => {
  const entries = sealBlock(plain);
  expect(readBlock(bytesOf(entries.slice(1)), 9)).toEqual(plain.slice(1));
  expect(readBlock(bytesOf([...entries.slice(0, 1), ...sealBlock(plain.slice(1))]), 8)).toEqual(plain);
});

test('each changed bit is detected, and a block that is cut short has only whole entries', () => {
  const block = bytesOf(sealBlock(plain));
  for (let bit = 0; bit < 8 * block.length; bit++) {
    const damaged = Buffer.from(block);
    damaged.writeUInt8(damaged.readUInt8(bit >> 3) ^ (1 << (bit & 7)), bit >> 3);
    expect(() => readBlock(damaged, 8), `bit ${bit}`).toThrow(DamagedBlockError);
  }
  const ends = plain.map((_, count) => bytesOf(plain.slice(0, count)).length);
  for (let length = 0; length < block.length; length++) {
    const read = () => readBlock(block.subarray(0, length), 8);
    if (ends.includes(length)) expect(read()).toEqual(plain.slice(0, ends.indexOf(length)));
    else expect(read).toThrow('is incomplete');
  }
});

test('entries do not fit at another position', () => {
  expect(() => readBlock(bytesOf(plain), 9)).toThrow('entry 9 fails the checksum');
});

test('an entry of an unknown kind is named', () => {
  const block = bytesOf(plain.slice(0, 1));
  block[4] = 0x89;
  block.writeUInt32LE(checksum(block.subarray(0, -4), 8), block.length - 4);
  expect(() => readBlock(block, 8)).toThrow('entry 8 is of a kind that this version does not know');
});

test('an entry that was damaged in memory is found in the log, although its frame is intact', () => {
  const entries = sealBlock(plain);
  entries[2]?.data.fill(0);
  const frame = encodeFrame(0, 1, 0, { hardState, before, entries });
  const header = readHeader(frame, 0, 0);
  expect(() => header && readEntries(frame, 0, header)).toThrow('in the log, entry 10 fails the checksum');
});

test('entries without a checksum are read from the disk, and not from the network', () => {
  const earlier = Buffer.from([4, 0, 0, 0, 1, 2, 0, 0, 0, 0, 0, ...Buffer.from('open')]);
  expect(bytesOf(readStoredBlock(earlier, 8))).toEqual(bytesOf(plain.slice(0, 1)));
  expect(() => readBlock(earlier, 8)).toThrow(DamagedBlockError);
});
