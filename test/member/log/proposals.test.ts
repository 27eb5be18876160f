import { beforeEach, describe, expect, test, vi } from 'vitest';
import type { Entry, ProposalRefusal, Role } from '../../../src/consensus/raft/types.ts';
import type { ForwardedCommand } from '../../../src/consensus/transport/transport.ts';
import { maxEntriesMissed, Proposals } from '../../../src/member/log/proposals.ts';
import { Quotas } from '../../../src/member/log/quotas.ts';
import { systemClock } from '../../../src/shared/base/runtime/system-facilities.ts';
import { RegistryError } from '../../../src/shared/replicated/errors.ts';
import type { Command } from '../../../src/shared/replicated/machine.ts';
import { decodeCommand, encodeCommand } from '../../../src/state/registry/commands.ts';
import { registration } from '../../harness/machine-driver.ts';
import { raisedState } from '../raised-state.ts';
import { testContext, testReports } from '../test-context.ts';

function write(requestId: string, command?: Command): ForwardedCommand {
  const made = command ?? {
    type: 'register',
    registration: registration('svc', requestId),
    validateDependencies: false,
  };
  return { requestId, command: encodeCommand(requestId, made) };
}

const stamp = { wallMs: 5, leaseMs: 7 };

/** A core whose log a test reads, and whose role it sets. */
class Core {
  role: Role = 'leader';
  term = 1;
  appliedIndex = 0;
  /** Share of the limit of uncommitted bytes that is in use. */
  usedShare = 0;
  refuses: ProposalRefusal | null = null;
  log: Entry[] = [];
  blocks = 0;
  readonly reports = { ...testReports() };
  readonly state = raisedState();
  nowMs = 0;
  readonly rejected: [to: string, requestIds: readonly string[]][] = [];
  readonly context = testContext({
    // A leader with this heap keeps 2,500 bytes of decoded commands.
    settings: { maxInstances: 4, maxStateBytes: 2 ** 30, heapLimitBytes: 80_000 },
    facilities: { clock: { ...systemClock, wallMs: () => stamp.wallMs } },
    state: this.state,
    // Each look at the clock takes 2 ms.
    nowMs: () => (this.nowMs += 2),
    send: (to, message) => message.type === 'forward-rejected' && this.rejected.push([to, message.requestIds]),
    raft: {
      standing: () => ({
        term: this.term,
        role: this.role,
        leaderId: 'a',
        membership: { voters: ['a'], votersOutgoing: [], learners: [], learnersNext: [], joined: [] },
      }),
      unapplied: () => this.log.slice(this.appliedIndex),
      refusalOf: (_sizeBytes, share) => (share <= this.usedShare ? 'too-much-uncommitted' : this.refuses),
      propose: (commands) => {
        this.blocks++;
        const firstIndex = this.log.length + 1;
        for (const data of commands) this.append(data);
        return { ok: true, firstIndex, term: this.term };
      },
    },
  });
  readonly quotas = new Quotas(this.context, this.reports);
  readonly proposals = new Proposals(this.context, {
    notes: { opening: () => ({}) },
    leases: { stampMs: () => stamp.leaseMs },
    levels: {
      atOpening: undefined,
      holdsWrites: false,
      check: ({ type }) => {
        if (type === 'set-maintenance') throw new RegistryError('service_unavailable', 'Upgrade b.');
      },
    },
    quotas: this.quotas,
  });

  append(data: Uint8Array): void {
    this.log.push({ index: this.log.length + 1, term: this.term, kind: 'command', data });
  }

  propose(...commands: readonly ForwardedCommand[]) {
    return this.proposals.propose({ commands, appliedIndex: this.appliedIndex });
  }

  get requestIds(): (string | null)[] {
    return this.log.map(({ data }) => decodeCommand(data).requestId);
  }

  applyNext() {
    const entry = this.log[this.appliedIndex++];
    if (!entry) throw new Error('The log ends here.');
    return this.proposals.decode(entry);
  }
}

let core: Core;

beforeEach(() => {
  core = new Core();
});

describe('a leader', () => {
  test("puts clients' commands into its log with its stamp, and decodes them once", () => {
    expect(core.propose(write('r1'), write('r2'))).toEqual([]);
    expect(core.requestIds).toEqual(['r1', 'r2']);
    const decoded = core.applyNext();
    expect(decoded).toEqual(decodeCommand(core.log[0]?.data ?? new Uint8Array()));
    expect(decoded.stamp).toEqual({ wallMs: 5, leaseMs: 7 });
  });

  test('proposes nothing until it has applied the entry that raises old data', () => {
    vi.spyOn(core.state.position, 'featureLevel', 'get').mockReturnValue(14);
    core.proposals.proposeOwn({ type: 'advance-clock' });
    expect(core.propose(write('r1'))).toMatchObject([{ requestIds: ['r1'], error: null }]);
    expect(core.log).toEqual([]);
  });

  test('appends the commands of a message as one block, without encoding them again', () => {
    const commands = [write('r1'), write('h1', { type: 'heartbeats', leaseIds: [1] })];
    core.propose(...commands);
    expect(core.blocks).toBe(1);
    for (const [at, { command }] of commands.entries()) {
      expect(core.log[at]?.data.subarray(-command.length)).toEqual(command);
    }
  });

  test('does not take an entry of an earlier term for the one that it proposed at this index', () => {
    core.term = 3;
    core.propose(write('r1'));
    core.term = 2;
    core.log = [];
    core.append(encodeCommand('other', { type: 'advance-clock' }, stamp));
    expect(core.applyNext().requestId).toBe('other');
  });

  test('sends back the writes of a member that has missed so many entries that it may repeat a forgotten one', () => {
    const data = new Uint8Array();
    core.log = Array.from({ length: maxEntriesMissed + 1 }, (_, at) => ({
      index: at + 1,
      term: 1,
      kind: 'term-opening',
      data,
    }));
    const heartbeat = write('r2', { type: 'heartbeats', leaseIds: [1] });
    expect(core.propose(write('r1'), heartbeat)).toEqual([
      { type: 'forward-rejected', appliedIndex: 0, requestIds: ['r1'], error: null },
    ]);
    core.appliedIndex = 2;
    expect(core.propose(write('r1'))).toEqual([]);
  });

  test('keeps decoded commands up to a limit of memory, and decodes the others again', () => {
    core.propose(write('r1'), write('r2'));
    const data = encodeCommand('decoded', { type: 'advance-clock' }, stamp);
    const isKept = () => {
      core.log = core.log.map((entry) => ({ ...entry, data }));
      return core.applyNext().requestId !== 'decoded';
    };
    expect([isKept(), isKept()]).toEqual([true, false]);
    core.propose(write('r3'));
    expect(isKept()).toBe(true);
  });

  test('refuses commands that no client can send, with an error for the client, and takes the others', () => {
    const term: Command = { type: 'open-term', term: 2 ** 52, coldStart: false };
    const nameless: Command = { type: 'deregister', name: '', id: 'x', leaseId: null };
    const rejections = core.propose(
      { requestId: 'empty', command: new Uint8Array() },
      { requestId: 'garbage', command: Uint8Array.of(1, 2, 3) },
      write('term', term),
      write('good'),
      write('nameless', nameless),
    );
    expect(rejections.map(({ requestIds, error }) => [...requestIds, error?.code])).toEqual([
      ['empty', 'internal_error'],
      ['garbage', 'internal_error'],
      ['term', 'internal_error'],
      ['nameless', 'validation_error'],
    ]);
    expect(rejections[3]?.error).toMatchObject({ field: 'name' });
    expect(core.requestIds).toEqual(['good']);
  });

  test('refuses commands that some members do not know', () => {
    const [rejection] = core.propose(write('new', { type: 'set-maintenance', name: 'svc', id: 'x', draining: true }));
    expect(rejection).toMatchObject({ requestIds: ['new'], error: { message: 'Upgrade b.' } });
    expect(core.requestIds).toEqual([]);
  });

  test('returns an error when too much is uncommitted', () => {
    core.refuses = 'too-much-uncommitted';
    const [rejection] = core.propose(write('r1'), write('r2'));
    expect(rejection).toMatchObject({ requestIds: ['r1', 'r2'], error: { code: 'service_unavailable' } });
    core.refuses = null;
    core.propose(write('r1'));
    expect(core.requestIds).toEqual(['r1']);
  });

  test('accepts heartbeats, then deregistrations, when there is no room for the registrations in the same message', () => {
    const register = write('r1');
    const deregister = write('d1', { type: 'deregister', name: 'svc', id: 'x', leaseId: null });
    const heartbeats = write('h1', { type: 'heartbeats', leaseIds: [1] });
    core.usedShare = 0.8;
    expect(core.propose(register, deregister, heartbeats)).toMatchObject([
      { requestIds: ['r1'], error: { code: 'service_unavailable' } },
    ]);
    expect(core.requestIds).toEqual(['d1', 'h1']);
    core.usedShare = 0.9;
    core.log = [];
    const rejections = core.propose(
      write('d2', { type: 'deregister', name: 'svc', id: 'x', leaseId: null }),
      write('h2', { type: 'heartbeats', leaseIds: [1] }),
    );
    expect(rejections).toMatchObject([{ requestIds: ['d2'] }]);
    expect(core.requestIds).toEqual(['h2']);
  });

  test('that hands over its leadership sends the writes back', () => {
    core.refuses = 'transferring';
    expect(core.propose(write('r1'))).toEqual([
      { type: 'forward-rejected', appliedIndex: 0, requestIds: ['r1'], error: null },
    ]);
  });

  test('that lost its leadership decodes the entries of its successor', () => {
    core.propose(write('r1'));
    core.term = 2;
    core.role = 'follower';
    core.log = [];
    core.append(encodeCommand('other', { type: 'advance-clock' }, { wallMs: 1, leaseMs: 1 }));
    expect(core.applyNext().requestId).toBe('other');
  });
});

test('registrations in progress count against the quotas until they are applied', () => {
  const over = (requestId: string) => core.propose(write(requestId)).map(({ error }) => error?.code);
  core.propose(write('r1'), write('r2'), write('r3'), write('r4'));
  expect(over('r5')).toEqual(['rate_limit_exceeded']);
  for (let index = 1; index <= 4; index++) core.state.apply(index, core.applyNext());
  expect(over('r5')).toEqual(['rate_limit_exceeded']);
  core.propose(write('bye', { type: 'deregister', name: 'svc', id: 'r1', leaseId: null }));
  core.state.apply(5, core.applyNext());
  expect(core.propose(write('r5'), write('r6')).map(({ requestIds }) => requestIds)).toEqual([['r6']]);
});

test('writes wait while earlier ones take too much of a small heap, and heartbeats do not', () => {
  core.reports.smallestHeapBytes = 100_000;
  let count = 0;
  const outcomeOf = (command: Command) => {
    const [rejected] = core.propose(write(`r${count++}`, command));
    if (!rejected) core.state.apply(core.appliedIndex + 1, core.applyNext());
    return rejected?.error?.code ?? 'applied';
  };
  const register = (id: string) =>
    outcomeOf({ type: 'register', registration: registration('svc', id), validateDependencies: false });
  const pass = (leaseMs: number) => {
    core.append(
      encodeCommand('', { type: 'advance-clock' }, { wallMs: 5, leaseMs: core.state.position.leaseMs + leaseMs }),
    );
    core.state.apply(core.appliedIndex + 1, core.applyNext());
  };
  register('restarts');
  expect(new Set(Array.from({ length: 100 }, () => register('one')))).toEqual(
    new Set(['applied', 'service_unavailable']),
  );
  // An attempt that the leader sends back is not the one re-registration of this instance.
  core.refuses = 'too-much-uncommitted';
  expect(register('restarts')).toBe('service_unavailable');
  core.refuses = null;
  expect([register('new'), register('restarts'), register('restarts')]).toEqual([
    'service_unavailable',
    'applied',
    'service_unavailable',
  ]);
  expect(outcomeOf({ type: 'heartbeats', leaseIds: [1] })).toBe('applied');
  expect(core.quotas.rejection?.message).toContain('too many writes');
  const deregister = (leaseId: number | null) => outcomeOf({ type: 'deregister', name: 'svc', id: 'one', leaseId });
  // Only the one that removes the instance: the others could be repeated without end.
  expect([deregister(1), deregister(null), deregister(null)]).toEqual([
    'service_unavailable',
    'applied',
    'service_unavailable',
  ]);
  pass(61_000);
  expect(core.state.rememberedBytes.requests).toBe(0);
  register('one');

  for (let i = 0; i < 30; i++) {
    const id = String(i).padStart(128, 'i');
    register(id);
    outcomeOf({ type: 'deregister', name: 'svc', id, leaseId: null });
    if (i % 5 === 4) pass(61_000);
  }
  expect([register('two'), register('one')]).toEqual(['rate_limit_exceeded', 'applied']);
  expect(core.quotas.rejection?.message).toContain('too many removed instances');
  expect(register('10'.padStart(128, 'i'))).toBe('applied');
  pass(600_000);
  expect(register('two')).toBe('applied');
});

test('the room of an instance that is replaced stays reserved although it is removed before', () => {
  const apply = () => {
    const index = core.appliedIndex + 1;
    for (const event of core.state.apply(index, core.applyNext()).events) core.proposals.changed(event);
  };
  core.propose(write('r1'), write('r2'), write('r3'), write('r4'));
  for (let applied = 0; applied < 4; applied++) apply();
  const again: Command = { type: 'register', registration: registration('svc', 'r1'), validateDependencies: false };
  core.propose(write('bye', { type: 'deregister', name: 'svc', id: 'r1', leaseId: null }), write('again', again));
  apply();
  expect(core.state.catalog.counts().total).toBe(3);
  expect(core.propose(write('r5')).map(({ error }) => error?.code)).toEqual(['rate_limit_exceeded']);
  apply();
  expect(core.state.catalog.counts().total).toBe(4);
});

test('what was received is proposed for a limited time in each turn, and rejected to its sender', () => {
  for (const from of ['b', 'c', 'b', 'a']) {
    const id = `${from}${core.log.length}`;
    const commands = [write(id), { requestId: `bad-${from}`, command: new Uint8Array() }];
    core.proposals.receive(from, { type: 'forward-commands', commands, appliedIndex: 0 });
  }
  expect(core.proposals.flush(core.nowMs + 5)).toBe(true);
  expect(core.log.length).toBeLessThan(4);
  expect(core.proposals.flush(core.nowMs + 5)).toBe(false);
  expect(core.rejected).toEqual(['b', 'c', 'b', 'a'].map((from) => [from, [`bad-${from}`]]));
});

test('a member that forwards more writes than it can have in progress gets them back, and others do not', () => {
  const forward = (from: string, ...commands: ForwardedCommand[]) =>
    core.proposals.receive(from, { type: 'forward-commands', commands, appliedIndex: 0 });
  const copies = Array<ForwardedCommand>(250).fill(write('r1'));
  for (let sent = 0; sent < 20_000; sent += copies.length) forward('b', ...copies);
  forward('b', write('r2'));
  forward('c', write('r3'));
  expect(core.rejected).toEqual([['b', ['r2']]]);
  while (core.proposals.flush(core.nowMs + 5));
  forward('b', write('r4'));
  core.proposals.flush(core.nowMs + 5);
  expect(core.requestIds).toEqual(['r1', 'r3', 'r4']);
});

test('a follower sends back everything', () => {
  core.role = 'follower';
  expect(core.propose(write('r1'))).toEqual([
    { type: 'forward-rejected', appliedIndex: 0, requestIds: ['r1'], error: null },
  ]);
  expect(core.log).toEqual([]);
});

describe('a repeated write', () => {
  test('costs no entry while the first one is in progress', () => {
    core.propose(write('r1'), write('r1'));
    expect(core.propose(write('r1'))).toEqual([]);
    expect(core.requestIds).toEqual(['r1']);
  });

  test('is proposed again once the first one is applied: its sender may have lost the entry', () => {
    core.propose(write('r1'));
    core.applyNext();
    core.propose(write('r1'));
    expect(core.requestIds).toEqual(['r1', 'r1']);
  });

  test('costs no entry when a new leader inherited the first one', () => {
    core.propose(write('r1'), write('r2'));
    const successor = new Core();
    successor.term = 2;
    successor.log = [...core.log];
    successor.appliedIndex = 1;
    successor.propose(write('r2'), write('r3', { type: 'heartbeats', leaseIds: [1] }));
    expect(successor.requestIds).toEqual(['r1', 'r2', 'r3']);
  });

  test('is proposed again when its sender got past the entry by a snapshot', () => {
    core.propose(write('r1'));
    core.proposals.propose({ commands: [write('r1')], appliedIndex: 1 });
    expect(core.requestIds).toEqual(['r1', 'r1']);
  });
});

test('an entry that this release cannot apply is named, with what to do', () => {
  core.append(Uint8Array.of(1, 2, 3));
  expect(() => core.applyNext()).toThrow(/entry 1 of the log.*later release.*empty all their data directories/);
});
