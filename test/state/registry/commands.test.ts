import { describe, expect, test } from 'vitest';
import { loadCodec } from '../../../src/consensus/log-encoding/load-proto.ts';
import { decodeEvents, encodePage } from '../../../src/projections/history/event-page.ts';
import { checkStatuses } from '../../../src/shared/replicated/checks/checks.ts';
import type { Command } from '../../../src/shared/replicated/machine.ts';
import {
  decodeClientCommand,
  decodeCommand,
  encodeCommand,
  requestIdOf,
  stamping,
} from '../../../src/state/registry/commands.ts';
import { CaptureDecoder, encodeCapture } from '../../../src/state/registry/snapshot.ts';
import { SeededRandom } from '../../consensus/transport/random-messages.ts';
import type { Complete } from '../../fields/samples.ts';
import { captureOf, hashOf, MachineDriver, registration, stateOf } from '../../harness/machine-driver.ts';
import { sessionRequest } from './locks/lock-commands.ts';
import { RandomLog } from './random-commands.ts';
import { changing, opening, putOf } from './sources/source-commands.ts';

const log = new RandomLog(11);
const random = new SeededRandom(12);

function ascending(): number[] {
  const count = random.oneOf([0, 1, 2, 50]);
  let leaseId = 0;
  return Array.from({ length: count }, () => {
    leaseId += 1 + random.integer(random.oneOf([1, 100, 2 ** 31]));
    return leaseId;
  });
}

const makers: Record<Command['type'], () => Command> = {
  register: () => ({
    type: 'register',
    registration: log.registration(),
    validateDependencies: random.boolean(),
    ...(random.boolean() ? { updatesRevision: 1 + random.count() } : {}),
    ...(random.boolean() ? { leaseId: 1 + random.count() } : {}),
  }),
  heartbeats: () => ({ type: 'heartbeats', leaseIds: ascending() }),
  deregister: () => ({
    type: 'deregister',
    name: random.text(),
    id: random.text(),
    leaseId: random.boolean() ? null : 1 + random.integer(2 ** 32),
  }),
  resign: () => ({ type: 'resign', name: random.text(), id: random.text(), leaderToken: 1 + random.count() }),
  expire: () => ({
    type: 'expire',
    term: random.count(),
    items: random.list(() => ({
      leaseId: random.count(),
      heartbeatIndex: random.count(),
      to: random.boolean() ? ('removed' as const) : ('unhealthy' as const),
    })),
  }),
  'open-term': () => ({
    type: 'open-term',
    term: random.count(),
    coldStart: random.boolean(),
    ...(random.boolean() ? { featureLevel: 1 + random.integer(100) } : {}),
    ...(random.boolean() ? { leaderlessMs: random.oneOf([0, 5_000]) } : {}),
  }),
  'advance-clock': () => ({ type: 'advance-clock' }),
  'align-rosters': () => ({
    type: 'align-rosters',
    part: random.integer(100),
    parts: random.integer(100),
    lines: [random.text()],
    omitted: [random.text()],
    revision: random.count(),
    atMs: random.count(),
  }),
  'note-cluster': () => ({
    type: 'note-cluster',
    ...(random.boolean()
      ? { members: [{ id: random.text(), role: random.text(), generation: random.integer(3) }] }
      : {}),
    ...(random.boolean()
      ? { slowClock: { sinceMs: random.count(), untilMs: random.count(), slowest: random.text() } }
      : {}),
  }),
  'set-maintenance': () => ({
    type: 'set-maintenance',
    name: random.text(),
    id: random.text(),
    ...(random.boolean() ? { draining: random.boolean() } : {}),
    ...(random.boolean() ? { weight: random.integer(65_536) } : {}),
    ...(random.boolean() ? ofMaintenance(random.text()) : {}),
  }),
  'set-node-maintenance': () => ({
    type: 'set-node-maintenance',
    node: random.text(),
    draining: random.boolean(),
    services: [{ name: random.text(), ...(random.boolean() && { environments: [] }) }],
    ...(random.boolean() && { min_up: random.integer(9), force: random.boolean() }),
  }),
  expect: () => ({ type: 'expect', name: random.text(), environment: 'staging', count: random.integer(9) }),
  'set-check': () => ({
    type: 'set-check',
    name: random.text(),
    id: random.text(),
    check: random.text(),
    status: random.oneOf(checkStatuses),
    output: random.text(),
  }),
  'report-checks': () => ({
    type: 'report-checks',
    reports: random.list(() => ({
      leaseId: random.count(),
      position: random.integer(8),
      revision: random.count(),
      status: random.oneOf(checkStatuses),
      output: random.text(),
      removes: random.boolean(),
    })),
  }),
  'raise-level': () => ({ type: 'raise-level', featureLevel: 1 + random.integer(100) }),
  'create-token': () => ({
    type: 'create-token',
    name: random.text(),
    hash: random.text(),
    write: random.list(() => random.text()),
    admin: random.boolean(),
    validMs: random.boolean() ? null : 1 + random.count(),
  }),
  'record-audit': () => ({
    type: 'record-audit',
    member: random.text(),
    batch: random.text(),
    reports: random.list(() => ({
      operation: random.text(),
      ...(random.boolean() && { target: random.text(), error: random.text() }),
      identity: random.text(),
      address: random.text(),
      result: 'done' as const,
      isRead: random.boolean(),
      atMs: random.count(),
      lastMs: random.count(),
      count: random.count(),
    })),
  }),
  'transact-keys': () => ({
    type: 'transact-keys',
    operations: random.list(() => ({
      verb: 'cas',
      key: random.text(),
      value: Buffer.from(random.text()),
      flags: random.text(),
      index: random.count(),
    })),
    quota: { keys: random.count(), bytes: random.count() },
  }),
  'claim-lock': () => ({
    type: 'claim-lock',
    name: random.text(),
    ...(random.boolean() && { environment: 'staging' as const }),
    claimId: random.text(),
    owner: random.text(),
    ttl: random.integer(3_600),
    queue: random.boolean(),
    maxBytes: random.count(),
  }),
  'release-claim': () => ({ type: 'release-claim', name: random.text(), claimId: random.text() }),
  'revoke-lock': () => ({ type: 'revoke-lock', name: random.text() }),
  'create-session': () => ({
    type: 'create-session',
    session: sessionRequest(random.text(), { name: random.text(), lifeMs: random.oneOf([null, 20_000]) }),
    maxBytes: random.count(),
  }),
  'open-source': () => opening(random.text(), { holder: random.text(), origin: random.text() }),
  'change-source': () =>
    changing('prod', random.count(), {
      puts: random.list(() => putOf('prod', 'a', { draining: random.boolean() })),
      removals: random.list(() => ({ name: random.text(), id: random.text() })),
      inSync: random.boolean(),
      ...(random.boolean() && { environments: random.list(() => random.text()) }),
    }),
  'delete-source': () => ({ type: 'delete-source', name: random.text() }),
  'destroy-session': () => ({ type: 'destroy-session', id: random.text() }),
  'update-token': () => ({
    type: 'update-token',
    name: random.text(),
    hash: random.text(),
    write: [],
    admin: random.boolean(),
    updates: random.count(),
  }),
  'invite-nodes': () => ({
    type: 'invite-nodes',
    nodes: random.text(),
    hash: random.text(),
    write: [],
    admin: false,
    uses: random.integer(100),
    validMs: random.count(),
    secrets: random.list(() => random.text()),
  }),
  'revoke-node-invitation': () => ({ type: 'revoke-node-invitation', id: random.text() }),
  'enrol-node': () => ({ type: 'enrol-node', invitation: random.text(), node: random.text(), name: 'a', hash: 'b' }),
  'delete-token': () => ({ type: 'delete-token', name: random.text() }),
  'note-token-use': () => ({ type: 'note-token-use', hashes: random.list(() => random.text()) }),
};

const allRights = {
  write: ['c'],
  admin: true,
  environments: ['staging'],
  backup: true,
  read_services: ['r'],
  read_keys: ['a/'],
  write_keys: ['b/'],
  sources: ['s'],
  node: 'n',
};

describe.each(Object.entries(makers))('a command of type %s', (_, make) => {
  test('comes back from its bytes, whatever it holds', () => {
    for (let i = 0; i < 300; i++) {
      const command = make();
      const requestId = random.text();
      const stamp = { wallMs: random.count(), leaseMs: random.count() };
      const decoded = decodeCommand(encodeCommand(requestId, command, stamp));
      expect(decoded).toEqual({ requestId: requestId === '' ? null : requestId, stamp, command });
    }
  });

  test('has the same bytes each time it is encoded', () => {
    const command = make();
    expect(encodeCommand('r', command)).toEqual(encodeCommand('r', structuredClone(command)));
  });
});

/** A new field of a command fails to compile here, even if it is optional. */
const completeCommands: { readonly [C in Command as C['type']]: Complete<Omit<C, 'type'>> } = {
  register: {
    registration: registration('a', 'b'),
    validateDependencies: true,
    updatesRevision: 1,
    leaseId: 2,
    replaces: 'none',
    actor: 'x',
    within: ['staging'],
  },
  heartbeats: { leaseIds: [1, 3] },
  deregister: { name: 'a', id: 'b', leaseId: 1, actor: 'x', reason: 'exit code 7', within: [] },
  resign: { name: 'a', id: 'b', leaderToken: 3, leaseId: 2, stopped: true, actor: 'x', within: ['staging'] },
  expire: { term: 1, items: [{ leaseId: 2, heartbeatIndex: 3, to: 'removed' }] },
  'open-term': {
    term: 1,
    coldStart: true,
    featureLevel: 5,
    leader: 'node-1',
    leaderlessMs: 4_000,
    members: [{ id: 'node-1', role: 'voter', generation: 1 }],
  },
  'align-rosters': { part: 1, parts: 2, lines: ['{}'], omitted: ['web'], revision: 3, atMs: 4 },
  'note-cluster': {
    members: [{ id: 'node-1', role: 'voter', generation: 1 }],
    slowClock: { sinceMs: 1, untilMs: 2, slowest: 'node-2' },
    silence: { lasts: true, hosts: 6, silentHosts: 5, graceMs: 600_000 },
  },
  'claim-lock': {
    name: 'a',
    environment: 'staging',
    claimId: 'b',
    owner: 'c',
    ttl: 2,
    queue: true,
    maxBytes: 3,
    onNode: { node: 'db-1', isOfToken: true, creator: 'a-hash' },
  },
  'release-claim': { name: 'a', claimId: 'b' },
  'revoke-lock': { name: 'a', environment: 'staging', fencingToken: 7, actor: 'ops' },
  'create-session': {
    session: sessionRequest('a', { checks: [{ name: 'b', id: 'c', check: 'd', shownId: 'e' }] }),
    maxBytes: 1,
  },
  'destroy-session': { id: 'a' },
  'open-source': { ...opening('a'), distance: 7, environments: ['staging'] },
  'change-source': {
    name: 'a',
    leaseId: 1,
    quota: { instances: 2, bytes: 3 },
    puts: [putOf('a', 'b')],
    removals: [{ name: 'c', id: 'd' }],
    doubts: [{ name: 'billing', id: 'prod-3' }],
    position: 0,
    omitted: { count: 2, example: 'too large' },
    inSync: true,
    close: true,
    environments: ['staging'],
  },
  'delete-source': { name: 'a', actor: 'b', environments: ['staging'] },
  'advance-clock': {},
  'raise-level': {
    featureLevel: 5,
    keptNames: [{ service: 'a', environment: 'production', region: 'us', untilLeaseMs: 7 }],
  },
  'set-maintenance': {
    name: 'a',
    id: 'b',
    draining: true,
    weight: 2,
    reason: 'c',
    actor: 'x',
    note: 'kernel update',
    within: ['staging'],
    min_up: 3,
    force: true,
    restart: true,
    arrivedAtIndex: 2 ** 40,
    holder: 'maintenance',
    run: { id: 'r', step: 'renew', due_in: 60, hold: 5 },
  },
  'set-node-maintenance': {
    node: 'db-1',
    draining: true,
    services: [{ name: 'a', environments: ['staging'], min_up: 1 }],
    reason: 'b',
    note: 'c',
    min_up: 3,
    force: true,
    restart: true,
    arrivedAtIndex: 2 ** 40,
    holder: 'maintenance',
    run: { id: 'r', step: 'renew', due_in: 60, hold: 5 },
    actor: 'x',
  },
  expect: { name: 'a', environment: 'staging', count: 3, actor: 'x' },
  'set-check': {
    name: 'a',
    id: 'b',
    check: 'c',
    status: 'warning',
    output: 'd',
    actor: 'ops',
    within: ['staging', 'production'],
  },
  'report-checks': {
    reports: [{ leaseId: 1, position: 2, revision: 3, status: 'warning', output: 'a', removes: true }],
  },
  'create-token': {
    name: 'a',
    hash: 'b',
    write: ['c'],
    admin: true,
    environments: ['staging'],
    backup: true,
    read_services: ['d'],
    read_keys: ['app/'],
    sources: ['prod-*'],
    node: 'db-1',
    write_keys: ['app/web/'],
    validMs: 1,
    actor: 'x',
  },
  'record-audit': {
    member: 'a',
    batch: 'b',
    reports: [
      {
        operation: 'c',
        target: 'd',
        identity: 'e',
        address: 'f',
        result: 'failed',
        error: 'g',
        isRead: true,
        atMs: 1,
        lastMs: 2,
        count: 3,
      },
    ],
  },
  'transact-keys': {
    operations: [
      { verb: 'set', key: 'a', value: Buffer.from([0, 255]), flags: '18446744073709551615' },
      { verb: 'delete-cas', key: 'b', index: 1 },
      { verb: 'delete-tree', key: '' },
    ],
    quota: { keys: 1, bytes: 2 },
  },
  'update-token': { name: 'a', hash: 'b', ...allRights, updates: 2, actor: 'x' },
  'invite-nodes': {
    nodes: 'a',
    hash: 'b',
    ...allRights,
    uses: 2,
    validMs: 3,
    ca: 'c',
    creatorHash: 'd',
    secrets: ['e'],
    actor: 'x',
  },
  'revoke-node-invitation': { id: 'a' },
  'enrol-node': { invitation: 'a', node: 'b', name: 'c', hash: 'd', actor: 'x' },
  'delete-token': { name: 'a', actor: 'x' },
  'note-token-use': { hashes: ['a'] },
};

test.each(Object.entries(completeCommands))(
  'the log keeps every field of %s (src/state/registry/command-table.ts, proto/internal/command.proto)',
  (type, fields) => {
    const command = { type, ...fields } as Command;
    expect(decodeCommand(encodeCommand('r', command, { wallMs: 1, leaseMs: 1 })).command).toEqual(command);
  },
);

test('the request id is read without the rest of the command', () => {
  const command: Command = { type: 'register', registration: log.registration(), validateDependencies: false };
  expect(requestIdOf(encodeCommand('r-1', command, { wallMs: 1, leaseMs: 1 }))).toBe('r-1');
  expect(requestIdOf(encodeCommand('', { type: 'advance-clock' }))).toBe('');
});

test('a heartbeat of many neighbouring leases costs about a byte each', () => {
  const leaseIds = Array.from({ length: 1_000 }, (_, i) => 1_000_000 + i);
  expect(encodeCommand('', { type: 'heartbeats', leaseIds }).length).toBeLessThan(1_020);
});

test('leases that do not ascend are refused before they can be read as others', () => {
  for (const leaseIds of [[2, 1], [1, 1], [0]]) {
    expect(() => encodeCommand('', { type: 'heartbeats', leaseIds })).toThrow('Lease ids must ascend');
  }
});

const codec = loadCodec<Record<string, unknown>>('command.proto', 'manifest.log.v1.Command');

describe('bytes are refused', () => {
  const stamp = { wallMs: 1, leaseMs: 1 };

  test('without a stamp', () => {
    expect(() => decodeCommand(encodeCommand('r', { type: 'advance-clock' }))).toThrow('It has no stamp.');
  });

  test('of a kind that this version does not know', () => {
    expect(() => decodeCommand(codec.encode({ stamp }))).toThrow('Its type is unknown to this version.');
  });

  test('with a field that this version does not know, wherever it stands', () => {
    const bytes = encodeCommand('r', { type: 'deregister', name: 'a', id: 'b', leaseId: 1 }, stamp);
    // Field 99 of the command, a varint; then field 9 of the deregistration, whose length grows by the two bytes.
    expect(() => decodeCommand(Uint8Array.of(...bytes, 0x98, 0x06, 1))).toThrow(
      'a field that this version does not know',
    );
    const at = bytes.indexOf((4 << 3) | 2);
    const inner = [bytes[at] ?? 0, (bytes[at + 1] ?? 0) + 2, 9 << 3, 1];
    const nested = Uint8Array.of(...bytes.subarray(0, at), ...inner, ...bytes.subarray(at + 2));
    expect(() => decodeCommand(nested)).toThrow('a field that this version does not know');
  });

  test('with a registration that lacks its lease times, or is not there', () => {
    const { name, id, version } = registration('billing', 'one');
    const decode = (register: object) => decodeCommand(codec.encode({ register, stamp }));
    const registrationJson = Buffer.from(JSON.stringify({ name, id, version, interfaces: {}, metadata: {} }));
    expect(() => decode({ registrationJson })).toThrow('A committed registration is incomplete.');
    for (const json of ['null', '', ' {}', '{\n}']) {
      expect(() => decode({ registrationJson: Buffer.from(json) })).toThrow('is not a JSON object on one line');
    }
    expect(() => decode({ registrationJson: Buffer.from('{') })).toThrow(SyntaxError);
  });
});

describe("a client's command", () => {
  const whole = registration('billing', 'one');
  const register = (changes: object = {}): Command => ({
    type: 'register',
    registration: { ...whole, ...changes },
    validateDependencies: false,
  });
  const decode = (command: Command) => decodeClientCommand('r', encodeCommand('r', command));

  test.each<Command>([
    register(),
    register({
      version: '2.0.0-rc.1',
      interfaces: { REST: 'http://h:1', X: 'ü' },
      metadata: { tags: ['a'], 7: [null] },
    }),
    { type: 'heartbeats', leaseIds: [1, 2, 2 ** 52] },
    { type: 'deregister', name: 'billing', id: 'one', leaseId: null },
    { type: 'deregister', name: 'billing', id: 'one', leaseId: 7 },
  ])('is accepted as it is: %j', (command) => {
    expect(decode(command)).toEqual(command);
  });

  test.each<[string, Command]>([
    ['a name that is none', register({ name: 'Billing!' })],
    ['an empty id', register({ id: '' })],
    ['an id that is too long', register({ id: 'x'.repeat(129) })],
    ['a version that is none', register({ version: 'latest' })],
    ['no interface', register({ interfaces: {} })],
    ['metadata of another type', register({ metadata: { tags: 'core' } })],
    ['metadata that is too large', register({ metadata: { note: 'x'.repeat(11_000) } })],
    ['a lease that never ends', register({ ttl: { heartbeat_interval: 1, unhealthy_after: 2, remove_after: 1e300 } })],
    [
      'lease times that do not ascend',
      register({ ttl: { heartbeat_interval: 3, unhealthy_after: 2, remove_after: 4 } }),
    ],
    ['an unknown lease time', register({ ttl: { ...whole.ttl, grace: 1 } })],
    ['too many leases', { type: 'heartbeats', leaseIds: Array.from({ length: 8_193 }, (_, i) => i + 1) }],
    ['a deregistration without a name', { type: 'deregister', name: '', id: 'one', leaseId: null }],
    ["a leader's term", { type: 'open-term', term: 2 ** 52, coldStart: false }],
    ["a leader's expiry", { type: 'expire', term: 1, items: [{ leaseId: 1, heartbeatIndex: 1, to: 'removed' }] }],
    ["a leader's clock", { type: 'advance-clock' }],
  ])('is refused with %s', (_, command) => {
    expect(() => decode(command)).toThrow();
  });

  test('is refused with a stamp, without its request id, or with another one', () => {
    const stamp = { wallMs: 1, leaseMs: 1 };
    expect(() => decodeClientCommand('r', encodeCommand('r', register(), stamp))).toThrow('only the leader may add');
    for (const [sent, encoded] of [
      ['', ''],
      ['r', ''],
      ['r', 's'],
      ['x'.repeat(65), 'x'.repeat(65)],
    ] as const) {
      expect(() => decodeClientCommand(sent, encodeCommand(encoded, register()))).toThrow('Its request id');
    }
  });

  test('is refused with a registration whose text holds more than the registration', () => {
    const json = JSON.stringify(whole);
    const texts = [json.replace('{', '{ '), json.replace('{', '{"name":"other",'), json.replace(/}$/, ',"owner":1}')];
    for (const text of texts) {
      const bytes = codec.encode({
        requestId: 'r',
        register: { registrationJson: Buffer.from(text), validateDependencies: false },
      });
      expect(() => decodeClientCommand('r', bytes), text).toThrow('unknown fields');
    }
  });

  test('is refused when it is garbage', () => {
    for (const bytes of [[], [1, 2, 3], [0xff], [10, 1, 114]]) {
      expect(() => decodeClientCommand('r', Uint8Array.from(bytes))).toThrow();
    }
  });
});

test('a stamp is added to a command without changing it, even if it ends within a text', () => {
  const stamp = { wallMs: 1, leaseMs: 2 };
  const whole = encodeCommand('r1', { type: 'deregister', name: 'svc', id: 'one', leaseId: null });
  // The request id once more, which claims to be longer than the rest of the message.
  for (const bytes of [whole, Buffer.from([...whole, 0x0a, 9, ...Buffer.from('r1')])]) {
    const command = decodeClientCommand('r1', bytes);
    expect(decodeCommand(stamping(stamp)(bytes))).toEqual({ requestId: 'r1', stamp, command });
  }
});

test('the actor of a command is kept with its changes, in memory and on disk, and does not count for later ones', () => {
  const machine = new MachineDriver();
  const command = { type: 'register', registration: registration('svc', 'one'), validateDependencies: false } as const;
  const { events } = machine.apply({ ...command, actor: '10.0.0.7' });
  const later = machine.apply({ type: 'open-term', term: 9, coldStart: true }).events;
  const stored = decodeEvents(encodePage([...events, ...later]));
  expect(stored.map(({ actor }) => actor)).toEqual(['10.0.0.7', undefined]);
  const long = encodeCommand('r1', { ...command, actor: 'x'.repeat(101) });
  expect(() => decodeClientCommand('r1', long)).toThrow('actor is too long');
});

test('the state keeps no sentences, even if a snapshot has them', () => {
  const machine = new MachineDriver();
  expect(machine.deregister('svc', 'one')).toStrictEqual({ type: 'refused', code: 'service_not_found' });
  const text = Buffer.concat([...encodeCapture(captureOf(machine.state))]).toString();
  const decoder = new CaptureDecoder();
  decoder.push(Buffer.from(text.replace('"service_not_found"', '$&,"message":"No instance."')));
  expect(hashOf(stateOf(decoder.finish()))).toBe(hashOf(machine.state));
});

/** An empty reason does not make a drain Consul's maintenance. */
function ofMaintenance(reason: string): { readonly holder?: 'maintenance'; readonly reason: string } {
  return reason ? { holder: 'maintenance', reason } : { reason };
}
