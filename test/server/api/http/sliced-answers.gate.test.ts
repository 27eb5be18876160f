import { Readable } from 'node:stream';
import { expect, onTestFinished, test, vi } from 'vitest';
import type { Call } from '../../../../src/server/api/call.ts';
import { encodedPage, recordBytes } from '../../../../src/server/api/grpc/record-bytes.ts';
import { jsonInSlices, ListInPieces } from '../../../../src/server/api/http/sliced-json.ts';
import { recordsJson } from '../../../../src/server/api/record-json.ts';
import { RegistrationMemory } from '../../../../src/server/api/registration-memory.ts';
import { systemClock } from '../../../../src/shared/base/runtime/system-facilities.ts';
import { messageOf } from '../../../../src/shared/grpc-messages/protocol.ts';
import type { InstanceRecord, Registration } from '../../../../src/shared/replicated/records.ts';
import { toRecord } from '../../../../src/state/registry/catalog/views.ts';
import { MachineDriver } from '../../../harness/machine-driver.ts';

const driver = new MachineDriver();
for (let i = 0; i < 1_234; i++) driver.register(`svc-${i % 7}`, `i-${i}`, { description: `ü "${i}"`, shard: i });
const records = driver.state.catalog.select({}, 10_000, 0).instances.map(toRecord);

/** Turns of the loop that others get while `work` is done, if a millisecond passes between two looks at the clock. */
async function turnsDuring<T>(work: () => T | Promise<T>): Promise<{ readonly result: T; readonly turns: number }> {
  let nowMs = 0;
  const clock = vi.spyOn(systemClock, 'monotonicMs').mockImplementation(() => ++nowMs);
  onTestFinished(() => clock.mockRestore());
  let turns = 0;
  let isOver = false;
  const count = () => {
    turns++;
    if (!isOver) setImmediate(count);
  };
  setImmediate(count);
  try {
    const result = await work();
    return { result, turns };
  } finally {
    // The files of a worker share its event loop, which would never be idle again.
    isOver = true;
  }
}

async function textOf(json: string | Buffer | Readable): Promise<string> {
  return json instanceof Readable ? Buffer.concat(await json.toArray()).toString() : String(json);
}

test.each<[string, object]>([
  ['no element', []],
  ['a few', records.slice(0, 3)],
  ['a slice', records.slice(0, 200)],
  ['a slice and one', records.slice(0, 201)],
  ['a page', records.slice(0, 1_000)],
  ['many', records],
  ['many in the middle of an object', { first: 1, edges: records, none: [], last: [] }],
  ['lists in an object', { edges: records, none: [], one: 1, absent: undefined, services: [1, 'ü'], nothing: null }],
  ['an object without lists', { name: 'web' }],
])('JSON in slices is the JSON of %s', async (_what, body) => {
  expect(await textOf(await jsonInSlices(body, 'client'))).toBe(JSON.stringify(body));
});

test.each([0, 1, 200, 201, 1_234])('a list of %d elements that comes in pieces is the same list', async (count) => {
  const some = records.slice(0, count);
  async function* pieces() {
    for (let begin = 0; begin < count; begin += 150) yield JSON.stringify(some.slice(begin, begin + 150)).slice(1, -1);
  }
  expect(await textOf(await jsonInSlices(new ListInPieces(pieces()), 'client'))).toBe(JSON.stringify(some));
});

/** A few, each as long as a record may be. */
const longRecords = records.slice(0, 100).map((record) => {
  return { ...record, metadata: { notes: Array.from({ length: 1_000 }, (_, i) => `note ${i}`) } };
});

test.each<[string, object]>([
  ['many records', records.slice(0, 1_000)],
  ['more records than are encoded at once', records],
  ['long records', longRecords],
  ['long records in an object', { changes: longRecords }],
])('%s leave turns to others while they are encoded as JSON', async (_what, body) => {
  const { result, turns } = await turnsDuring(async () => textOf(await jsonInSlices(body, 'client')));
  expect(turns).toBeGreaterThanOrEqual(Math.floor(result.length / 200_000));
});

interface Response {
  readonly instances?: readonly object[];
  readonly total?: number;
}

const response = messageOf<Response>('manifest.v1.ListServicesResponse');

const call = { client: 'client' } as Call;

test('a gRPC response is not encoded to its end for a client that is gone', async () => {
  const check = () => expect.unreachable('The client is gone.');
  const work = turnsDuring(() => encodedPage({}, records, { ...call, check } as unknown as Call));
  await expect(work).rejects.toThrow('The client is gone.');
});

test.each([0, 1, 100, 101, 1_234])('a gRPC response of %d instances in slices is one message', async (count) => {
  const instances = records.slice(0, count);
  const facts = { total: 9_999, revision: 77, leader: 'a', next_cursor: 'c' };
  const { result, turns } = await turnsDuring(() => encodedPage(facts, instances, call));
  const inOneGo = response.serialize({ ...facts, instances });
  expect(response.deserialize(result)).toEqual(response.deserialize(inOneGo));
  expect(response.deserialize(result)).toMatchObject({ total: 9_999, revision: 77 });
  expect(response.deserialize(result).instances).toHaveLength(count);
  expect(turns).toBeGreaterThanOrEqual(Math.floor(result.length / 50_000));
});

test('long records leave turns to others while they are encoded for gRPC', async () => {
  const { result, turns } = await turnsDuring(() => encodedPage({}, longRecords, call));
  expect(turns).toBeGreaterThanOrEqual(Math.floor(result.length / 50_000));
});

/** Whatever a record may hold that an encoder could do in another way than the whole. */
const odd: InstanceRecord = {
  name: 'odd',
  id: 'odd-1',
  version: '1.0.0-ä+"\\',
  interfaces: { REST: 'http://[::1]:1/"ü"', 'a "b"': '\u2028' },
  metadata: {
    nested: { list: [1, null, { deep: [true, 'x'] }], none: {} },
    empty: '',
    number: -0.5,
    description: '😀',
  },
  ttl: { heartbeat_interval: 0.25, unhealthy_after: 30, remove_after: 60.5 },
  status: 'unknown',
  last_heartbeat: '2026-01-02T03:04:05.678Z',
  registered_at: '1970-01-01T00:00:00.000Z',
  revision: 2 ** 53 - 1,
  lease_id: 0,
};

/** One after the other: what is remembered of one must not show in the next. */
const told: readonly InstanceRecord[] = [
  odd,
  { ...odd, status: 'unhealthy', last_heartbeat: '2026-01-02T03:04:15.678Z', revision: 3, lease_id: 4 },
  { ...odd, name: 'other' },
  { ...odd, id: 'odd-2' },
  { ...odd, version: '2.0.0' },
  { ...odd, interfaces: { CLI: 'odd' } },
  { ...odd, ttl: { heartbeat_interval: 1, unhealthy_after: 2, remove_after: 3 } },
  { ...odd, metadata: {} },
  odd,
  ...records,
  ...records,
];

test('the JSON of a record is that of JSON.stringify, even if its registration was encoded before', () => {
  for (const record of told) expect(recordsJson.one(record)).toBe(JSON.stringify(record));
  for (const record of told) expect(recordsJson.next(record).toString()).toBe(`,${JSON.stringify(record)}`);
});

test('the bytes of a record decode like its message, even if its registration was encoded before', () => {
  const message = messageOf<object>('manifest.v1.Instance');
  for (const record of told) {
    expect(message.deserialize(Buffer.from(recordBytes(record)))).toEqual(
      message.deserialize(message.serialize(record)),
    );
  }
});

test('a registration is encoded once, however often it is sent', () => {
  const make = vi.fn((registration: Registration) => registration.id);
  const memory = new RegistrationMemory(make);
  for (const record of [odd, { ...odd, status: 'up' } as const, odd]) expect(memory.of(record)).toBe('odd-1');
  expect(make).toHaveBeenCalledTimes(1);
  expect(Object.keys(make.mock.calls[0]?.[0] ?? {})).toEqual([
    'name',
    'id',
    'version',
    'interfaces',
    'metadata',
    'ttl',
  ]);
});

test('the cache of encoded registrations drops its entries when it is full', () => {
  const make = vi.fn((registration: Registration) => registration.id);
  const memory = new RegistrationMemory(make, 10_000);
  const read = (count: number) => records.slice(0, count).map((record) => memory.of(record));
  expect(read(10)).toEqual(read(10));
  expect(make).toHaveBeenCalledTimes(10);
  read(100);
  read(10);
  expect(make).toHaveBeenCalledTimes(110);
});
