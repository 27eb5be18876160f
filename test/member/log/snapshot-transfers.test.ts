import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { checksum } from '../../../src/consensus/log-encoding/checksum.ts';
import { emptyState } from '../../../src/projections/roster/projected-state.ts';
import { encodeCapture } from '../../../src/state/registry/snapshot.ts';
import { captureOf } from '../../harness/machine-driver.ts';
import { HandClock } from '../hand-clock.ts';
import { ids, MemoryCluster } from '../memory-cluster.ts';

const snapshotEveryEntries = 50;

let clock: HandClock;
let cluster: MemoryCluster;
let leader: string;
let follower: string;
/** Was disconnected while the log was compacted, so it needs a snapshot. */
let behind: string;

beforeEach(async () => {
  clock = new HandClock();
  cluster = new MemoryCluster({ snapshotEveryEntries, keepEntries: 5, snapshotChunkBytes: 4_000 }, clock);
  await clock.during(cluster.start(), 'the start');
  await clock.until(() => cluster.leading !== undefined, 'a leader');
  leader = cluster.leading ?? '';
  [follower = '', behind = ''] = ids.filter((id) => id !== leader);
});

afterEach(() => clock.during(cluster.stop(), 'the stop'));

/** Cuts a member off, and waits until the leader has noticed. */
async function disconnect(id: string): Promise<void> {
  for (const other of ids.filter((each) => each !== id)) {
    cluster.network.cut(id, other);
    cluster.network.cut(other, id);
  }
  await clock.pass(200);
}

/** Registers the same twenty instances again and again: the log grows, the state does not. */
async function write(entries: number): Promise<void> {
  const { registry } = cluster.member(cluster.leading ?? '');
  const metadata = { description: 'x'.repeat(400) };
  for (let written = 0; written < entries; written += 20) {
    const batch = Array.from({ length: 20 }, (_, i) =>
      registry.register({ name: 'svc', id: `i${i}`, version: '1.0.0', interfaces: { CLI: 'svc' }, metadata }),
    );
    await clock.during(Promise.all(batch), 'the registrations');
    // Time to write a snapshot.
    await clock.pass(20);
  }
}

/** Afterwards, `behind` is cut off and needs a snapshot. */
async function fallBehind(): Promise<void> {
  await disconnect(behind);
  await write(200);
}

async function keepWholeLog(id: string): Promise<void> {
  await clock.during(cluster.stop(id), 'a stop');
  cluster.settingsOf.set(id, { snapshotEveryEntries: 1e6, keepEntries: 1e6 });
  await clock.during(cluster.start(id), 'a start');
}

const logLength = (id: string) => {
  const { lastIndex, logStart } = cluster.member(id).status();
  return lastIndex - logStart.index;
};

test('takes its own snapshots again after a transfer to it was interrupted by a change of leader', async () => {
  await keepWholeLog(follower);
  await fallBehind();
  let chunks = 0;
  cluster.network.deliveryRule = (_from, _to, message) =>
    message.type === 'snapshot-chunk' && ++chunks > 1 ? [] : [0];
  cluster.network.heal();
  await clock.until(() => chunks > 1, 'the beginning of a transfer');
  await disconnect(leader);
  // The next leader still has the whole log, so nobody sends the other chunks.
  await clock.until(() => cluster.member(follower).status().termOpened, 'another leader');
  await clock.until(() => cluster.member(behind).status().appliedIndex > 200, 'the log');
  await clock.during(cluster.stop(leader), 'the stop of the old leader');
  await write(400);
  await clock.until(() => logLength(behind) < 3 * snapshotEveryEntries, 'a snapshot');
  expect(logLength(behind)).toBeLessThan(3 * snapshotEveryEntries);
});

test('takes its own snapshots under a new leader, whatever index the transfer of the old one had', async () => {
  await keepWholeLog(follower);
  await fallBehind();
  let chunks = 0;
  const deliver = cluster.network.deliver.bind(cluster.network);
  cluster.network.deliver = (sender, to, message) => {
    if (message.type !== 'snapshot-chunk') return deliver(sender, to, message);
    return ++chunks > 1 || deliver(sender, to, { ...message, snapshot: { ...message.snapshot, index: 1e9 } });
  };
  cluster.network.heal();
  await clock.until(() => chunks > 1, 'the beginning of a transfer');
  await disconnect(leader);
  await clock.until(() => cluster.member(follower).status().termOpened, 'another leader');
  await clock.during(cluster.stop(leader), 'the stop of the old leader');
  await write(400);
  expect(logLength(behind)).toBeLessThan(3 * snapshotEveryEntries);
});

test('keeps a snapshot while it is being sent, however fast the log grows, and then the log behind it', async () => {
  await fallBehind();
  let transfers = 0;
  cluster.network.deliveryRule = (_from, _to, message) => {
    if (message.type !== 'snapshot-chunk') return [0];
    if (message.chunkIndex === 0) transfers++;
    return [100];
  };
  cluster.network.heal();
  await clock.until(() => transfers > 0, 'the beginning of a transfer');
  const { snapshotIndex } = cluster.member(leader).status();
  await write(2 * snapshotEveryEntries);
  expect(cluster.member(leader).status().snapshotIndex).toBe(snapshotIndex);
  await clock.until(() => cluster.member(behind).status().appliedIndex > snapshotIndex, 'the end of the transfer');
  expect(transfers).toBe(1);
  await clock.until(() => logLength(leader) < snapshotEveryEntries, 'the next snapshot');
});

test('sends each chunk once over a link that needs seconds for one', async () => {
  await fallBehind();
  const sent: number[] = [];
  let busyUntilMs = 0;
  cluster.network.deliveryRule = (_from, _to, message) => {
    if (message.type !== 'snapshot-chunk') return [0];
    sent.push(message.chunkIndex);
    busyUntilMs = Math.max(busyUntilMs, clock.monotonicMs()) + (message.chunkIndex < 2 ? 1_500 : 10);
    return [busyUntilMs - clock.monotonicMs()];
  };
  cluster.network.heal();
  await clock.until(() => cluster.member(behind).status().appliedIndex > 200, 'the snapshot');
  expect(sent).toEqual([...new Set(sent)]);
});

test('sends a backlog in short appends, because the response to each one shows that the follower runs', async () => {
  await disconnect(behind);
  const metadata = { notes: 'x'.repeat(9_000) };
  const writes = Array.from({ length: 30 }, (_, i) =>
    cluster
      .member(leader)
      .registry.register({ name: 'svc', id: `i${i}`, version: '1.0.0', interfaces: { CLI: 'svc' }, metadata }),
  );
  await clock.during(Promise.all(writes), 'the registrations');
  let maxEntries = 0;
  cluster.network.deliveryRule = (_from, _to, message) => {
    if (message.type === 'append-request') maxEntries = Math.max(maxEntries, message.entries.length);
    return [0];
  };
  cluster.network.heal();
  await clock.until(() => cluster.member(behind).status().appliedIndex > 30, 'the backlog');
  expect(maxEntries * 9_000).toBeLessThanOrEqual(64 * 1024);
});

test('postpones the next snapshot only for so long when a follower takes no chunk of the current one', async () => {
  await fallBehind();
  cluster.network.deliveryRule = (_from, _to, message) => (message.type === 'snapshot-chunk' ? [] : [0]);
  cluster.network.heal();
  let longest = 0;
  for (let round = 0; round < 50; round++) {
    await write(20);
    longest = Math.max(longest, logLength(leader));
  }
  expect(longest).toBeGreaterThan(2 * snapshotEveryEntries);
  expect(longest).toBeLessThan(6 * snapshotEveryEntries);
});

test('repeats a transfer that the log has outgrown, and logs what to do', async () => {
  await fallBehind();
  const sent = new Set<number>();
  cluster.network.deliveryRule = (_from, _to, message) => {
    if (message.type !== 'snapshot-chunk') return [0];
    sent.add(message.snapshot.index);
    return [900];
  };
  cluster.network.heal();
  await clock.until(() => sent.size > 0, 'the beginning of a transfer');
  await write(5 * snapshotEveryEntries);
  expect(cluster.logged.join()).toContain('raise snapshot-every-entries');
  await clock.until(() => cluster.member(behind).status().appliedIndex > 450, 'the second snapshot');
  expect(sent.size).toBe(2);
});

test('a read that waits for a snapshot is answered when the snapshot is restored, without another entry', async () => {
  await fallBehind();
  const { lastIndex } = await endWithSnapshot();
  cluster.network.deliveryRule = (_from, _to, message) => (message.type === 'snapshot-chunk' ? [100] : [0]);
  cluster.network.heal();
  let total = 0;
  const read = cluster.member(behind).registry.list({ limit: 1 });
  void read.then(({ value }) => {
    total = value.total;
  });
  await clock.until(() => cluster.member(behind).status().appliedIndex === lastIndex, 'the restored snapshot');
  await clock.pass(20);
  expect(total).toBe(20);
});

const [emptySnapshot = Buffer.alloc(0)] = encodeCapture(captureOf(emptyState()));

test.each([
  ['no header', Buffer.from('nonsense\n')],
  ['nonsense after its header', Buffer.concat([emptySnapshot, Buffer.from('nonsense\n')])],
  ['the state of another index', emptySnapshot],
])('refuses a snapshot with %s, and takes the next one', async (_title, data) => {
  await fallBehind();
  const whole = {
    data,
    chunkCount: 1,
    sizeBytes: data.length,
    checksum: checksum(data),
    chunkChecksum: checksum(data),
  };
  let chunks = 0;
  const deliver = cluster.network.deliver.bind(cluster.network);
  cluster.network.deliver = (sender, to, message) =>
    deliver(sender, to, message.type === 'snapshot-chunk' && ++chunks === 1 ? { ...message, ...whole } : message);
  cluster.network.heal();
  await clock.until(() => cluster.logged.length > 0, 'a warning');
  expect(cluster.logged.join()).toMatch(/The snapshot .*invalid message from a peer/);
  await clock.until(() => cluster.member(behind).status().appliedIndex > 200, 'the snapshot');
});

function damageSnapshotOf(id: string): void {
  const disk = cluster.disks.get(id);
  const [path = ''] = [...(disk?.copy().keys() ?? [])].filter((each) => each.endsWith('.snapshot'));
  void disk?.open(path).then((file) => file.write(Buffer.from('damage'), 100));
}

test('a leader replaces its damaged snapshot instead of stopping, but only once', async () => {
  let failure = '';
  void cluster.member(leader).failed.then(({ message }) => {
    failure = message;
  });
  const sendDamaged = async () => {
    await fallBehind();
    await endWithSnapshot();
    await write(20);
    damageSnapshotOf(leader);
    cluster.network.heal();
  };
  await sendDamaged();
  await clock.until(() => failure !== '' || cluster.member(behind).status().appliedIndex > 200, 'the snapshot');
  expect(failure).toBe('');
  expect(cluster.logged.join()).toContain('the snapshot cannot be read');

  await sendDamaged();
  await clock.until(() => failure !== '', 'the failure');
  expect(failure).toContain('.snapshot is damaged');
});

/** Writes until the last entry of the log is in a snapshot. */
async function endWithSnapshot() {
  const { registry } = cluster.member(leader);
  for (;;) {
    const status = cluster.member(leader).status();
    if (status.snapshotIndex === status.lastIndex) return status;
    const heartbeat = registry.heartbeat({ name: 'svc', id: 'i1' });
    await clock.during(heartbeat, 'a heartbeat');
    await clock.pass(20);
  }
}

describe('with old entries on disk only', () => {
  let chunks: number;
  const appliedBy = (id: string) => cluster.member(id).status().appliedIndex;

  beforeEach(async () => {
    for (const id of ids) {
      await clock.during(cluster.stop(id), 'a stop');
      cluster.settingsOf.set(id, { snapshotEveryEntries: 1e6 });
      await clock.during(cluster.start(id), 'a start');
    }
    await clock.until(() => cluster.leading !== undefined, 'a leader');
    leader = cluster.leading ?? '';
    [follower = '', behind = ''] = ids.filter((id) => id !== leader);
    await fallBehind();
    chunks = 0;
    cluster.network.deliveryRule = (_from, _to, message) => {
      if (message.type === 'snapshot-chunk') chunks++;
      return [0];
    };
  });

  test('the leader keeps the entries that a follower lacks, and sends no snapshot', async () => {
    cluster.network.heal();
    await clock.until(() => appliedBy(behind) > 200, 'the log');
    expect(chunks).toBe(0);
  });

  test('a new leader takes a snapshot for a follower that needs entries from before its term', async () => {
    expect(cluster.member(follower).status()).toMatchObject({ snapshotIndex: 0, logStart: { index: 0 } });
    await clock.during(cluster.stop(leader), 'the stop of the leader');
    cluster.network.heal();
    await clock.until(() => appliedBy(behind) > 200, 'the snapshot');
    expect(chunks).toBeGreaterThan(0);
    await write(20);
    await clock.until(() => appliedBy(behind) > 220, 'the entries after the snapshot');
  });

  test('a member restarts from its whole log', async () => {
    await disconnect(follower);
    await clock.during(cluster.stop(follower), 'a stop');
    await clock.during(cluster.start(follower), 'a start');
    expect(cluster.member(follower).status().snapshotIndex).toBe(0);
    expect(logLength(follower)).toBeGreaterThan(200);
  });
});

describe('on a disk that is almost full', () => {
  const snapshotIndexOf = (id: string) => cluster.member(id).status().snapshotIndex;

  test('a snapshot that does not fit is taken as soon as it fits, without further writes', async () => {
    cluster.freeDiskBytes.set(follower, 100);
    await write(200);
    expect(snapshotIndexOf(follower)).toBe(0);
    expect(cluster.logged.filter((line) => line.includes('is postponed'))).toHaveLength(1);
    cluster.freeDiskBytes.set(follower, 2 ** 20);
    await clock.pass(11_000);
    expect(snapshotIndexOf(follower)).toBeGreaterThan(200);
  });

  test('a follower catches up when it has room, although its leader has postponed snapshots', async () => {
    for (const id of ids) cluster.freeDiskBytes.set(id, 100);
    await fallBehind();
    cluster.network.heal();
    await clock.pass(7_000);
    expect(snapshotIndexOf(behind)).toBe(0);
    cluster.freeDiskBytes.set(behind, 2 ** 20);
    await clock.until(() => snapshotIndexOf(behind) > 200, 'the snapshot');
  });
});
