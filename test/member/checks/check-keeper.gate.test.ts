import { describe, expect, test } from 'vitest';
import type { ChecksConfirmed, ConfirmChecks } from '../../../src/consensus/transport/transport.ts';
import { CheckKeeper } from '../../../src/member/checks/check-keeper.ts';
import type { ProbeResult } from '../../../src/shared/model/checks/probe-results.ts';
import { defaultTtlPolicy } from '../../../src/shared/model/lease-times.ts';
import { parseRegistration } from '../../../src/shared/model/validation/instance-requests.ts';
import type { Check, CheckBody, CheckStatus } from '../../../src/shared/replicated/checks/checks.ts';
import { latestLevel } from '../../../src/shared/replicated/feature-levels.ts';
import { sealed } from '../../../src/shared/replicated/validation/validation.ts';
import { MachineDriver } from '../../harness/machine-driver.ts';
import { HandClock } from '../hand-clock.ts';
import { testContext } from '../test-context.ts';

const ids = ['a', 'b', 'c'];
const tickMs = 50;

const passing: ProbeResult = { status: 'passing', output: 'Connected' };
const refused: ProbeResult = { status: 'critical', output: 'Connection refused' };
const silent: ProbeResult = { status: 'critical', output: 'No response' };
const noLookup: ProbeResult = { status: 'unknown', output: 'The lookup of db failed with EAI_AGAIN' };
const noProcess: ProbeResult = { status: 'unknown', output: 'The probe process has ended', isMemberFailure: true };

/** The keepers of three members, with one state and one checked instance. Member `a` is in charge of it. */
class Keepers {
  /** What the probes of all members find, except for those in `resultAt`. */
  result = passing;
  readonly resultAt = new Map<string, ProbeResult | null>();
  /** How long each probe takes. */
  probeMs = 0;
  /** Each status that the check had, in order. */
  readonly statuses: (CheckStatus | 'removed')[] = [];
  readonly #clock = new HandClock();
  readonly #machine = new MachineDriver();
  readonly #keepers = new Map(ids.map((id) => [id, this.#keeperOf(id)]));
  #ownProbes = 0;
  /** How many probes the members `b` and `c` have begun. */
  otherProbes = 0;

  constructor(options: Partial<CheckBody> = {}) {
    this.#machine.openTerm(1, false);
    this.#machine.apply({ type: 'raise-level', featureLevel: latestLevel }, '');
    const checks = [{ type: 'tcp', interval: 2, timeout: 1, ...options }];
    const body = { name: 'db', id: 'db', version: '1.0.0', interfaces: { TCP: 'db:1' }, permanent: true, checks };
    const registration = sealed({ ...parseRegistration(body, defaultTtlPolicy, () => ''), origin: { address: 'db' } });
    const { events } = this.#machine.apply({ type: 'register', registration, validateDependencies: false });
    for (const keeper of this.#keepers.values()) for (const { instance } of events) keeper.registered(instance);
  }

  #keeperOf(id: string): CheckKeeper {
    const probe = async ({ timeout }: Check) => {
      if (id === 'a') this.#ownProbes++;
      else this.otherProbes++;
      const result = this.resultAt.has(id) ? (this.resultAt.get(id) ?? null) : this.result;
      const probeMs = result === silent ? timeout * 1_000 : this.probeMs;
      if (probeMs > 0) await new Promise<void>((end) => this.#clock.after(probeMs, end));
      return result;
    };
    const context = testContext({
      settings: { nodeId: id },
      facilities: { clock: this.#clock, probes: { probe, vet: async () => 'allowed', avoid() {}, close() {} } },
      state: this.#machine.state,
      send: (to, message) =>
        this.#keepers.get(to)?.confirmations.receive(id, message as ConfirmChecks | ChecksConfirmed),
    });
    const cluster = { workingMembers: ids.map((each) => ({ id: each, drained: each !== 'a' })), memberPorts: [] };
    return new CheckKeeper(
      context,
      { write: async (command) => this.#machine.apply(command).result },
      cluster,
      async () => {},
    );
  }

  get check() {
    return this.#machine.state.catalog.find('db', 'db')?.checks?.[0];
  }

  noteSilence(lasts: boolean): void {
    this.#machine.apply({ type: 'note-cluster', silence: { lasts, hosts: 6, silentHosts: 6, graceMs: 0 } }, '');
  }

  get problems() {
    return [...this.#keepers.values()].map(({ probeProblem }) => probeProblem);
  }

  async pass(seconds: number): Promise<void> {
    for (let passedMs = 0; passedMs < seconds * 1_000; passedMs += tickMs) {
      this.#machine.pass(tickMs);
      if (passedMs % 1_000 === 0) this.#machine.apply({ type: 'advance-clock' }, '');
      for (const keeper of this.#keepers.values()) keeper.tick(tickMs);
      await this.#clock.pass(tickMs, tickMs);
      const status = this.check?.status ?? 'removed';
      if (status !== this.statuses.at(-1) && (status !== 'unknown' || this.statuses.length > 0))
        this.statuses.push(status);
    }
  }

  /** Lets the target give these results, one for each probe. Returns the status of the check after each. */
  async probe(...results: readonly ProbeResult[]): Promise<string> {
    const statuses = [];
    for (const result of results) {
      this.result = result;
      for (const before = this.#ownProbes; this.#ownProbes === before;) await this.pass(tickMs / 1_000);
      // This is enough for a confirmation, and less than the time between two rounds.
      await this.pass(0.3);
      statuses.push(this.check?.status);
    }
    return statuses.join(' ');
  }
}

describe('a member that cannot probe', () => {
  test.each([noProcess, noLookup])('lets others probe, and reports: $output', async (failure) => {
    const keepers = new Keepers();
    keepers.resultAt.set('a', failure);
    await keepers.pass(30);
    keepers.result = refused;
    await keepers.pass(3);
    expect(keepers.statuses).toEqual(['passing', 'critical']);
    expect(keepers.problems).toEqual([failure.output, null, null]);
    keepers.resultAt.clear();
    await keepers.pass(3);
    expect(keepers.problems).toEqual([null, null, null]);
  });

  test('reports no single failure', async () => {
    const keepers = new Keepers();
    await keepers.probe(noProcess);
    await keepers.pass(0.5);
    expect(keepers.problems).toEqual([null, null, null]);
  });

  test('does not delay the confirmation of a failure', async () => {
    for (const id of ['b', 'c']) {
      const keepers = new Keepers();
      keepers.resultAt.set(id, null);
      expect(await keepers.probe(passing, refused)).toBe('passing critical');
    }
  });

  test('still needs two members for a failure', async () => {
    const keepers = new Keepers();
    await keepers.probe(passing);
    keepers.resultAt.set('a', noProcess).set('b', refused);
    await keepers.pass(30);
    expect(keepers.statuses).toEqual(['passing']);
    keepers.resultAt.set('c', noProcess);
    await keepers.pass(15);
    expect(keepers.statuses).toEqual(['passing', 'unknown']);
    expect(keepers.check?.output).toMatch(/no second member can confirm it: Connection refused/);
  });
});

test.each([
  [passing, ['passing', 'unknown']],
  [refused, ['critical']],
])(
  'when no lookup works, a $status check names the lookup, does not improve, and removes nothing',
  async (first, statuses) => {
    const keepers = new Keepers({ remove_after: 5 });
    await keepers.probe(first);
    keepers.result = noLookup;
    await keepers.pass(60);
    expect(keepers.statuses).toEqual(statuses);
    expect(keepers.check?.output).toBe(`No member can probe this check. ${noLookup.output}`);
    expect(keepers.problems).toEqual([null, null, null]);
  },
);

test('a new check reports at once why it has no result', async () => {
  const keepers = new Keepers();
  await keepers.probe(noLookup);
  expect(keepers.check).toMatchObject({ status: 'unknown', output: expect.stringContaining(noLookup.output) });
});

test('a check whose probes take longer than its interval never lacks a result', async () => {
  const keepers = new Keepers({ interval: 1, timeout: 20 });
  keepers.probeMs = 19_000;
  await keepers.pass(30);
  keepers.result = refused;
  await keepers.pass(60);
  expect(keepers.statuses).toEqual(['passing', 'critical']);
});

describe('a target that stops responding', () => {
  test.each([
    [{ timeout: 10 }, 10],
    [{ timeout: 5, failures_before_critical: 3 }, 15],
  ])('with %j is critical soon after %i s, with one confirmation', async (options, seconds) => {
    const keepers = new Keepers(options);
    await keepers.probe(passing, silent);
    await keepers.pass(seconds - 1);
    expect(keepers.statuses).toEqual(['passing']);
    await keepers.pass(3);
    expect(keepers.statuses).toEqual(['passing', 'critical']);
    expect(keepers.otherProbes).toBe(1);
  });

  test.each([1, 3])('to only one member stays passing, with a threshold of %i', async (failures_before_critical) => {
    const keepers = new Keepers({ timeout: 5, failures_before_critical });
    await keepers.probe(passing);
    keepers.resultAt.set('a', silent);
    await keepers.pass(60);
    expect(keepers.statuses).toEqual(['passing']);
  });
});

test('a target that is always slow gets a second probe only once', async () => {
  const keepers = new Keepers({ timeout: 10 });
  keepers.probeMs = 3_000;
  await keepers.pass(30);
  expect([keepers.statuses, keepers.otherProbes]).toEqual([['passing'], 1]);
});

describe('thresholds', () => {
  test('count failures in a row', async () => {
    const keepers = new Keepers({ failures_before_critical: 3, failures_before_warning: 2 });
    expect(await keepers.probe(passing, refused, passing, refused, refused, refused, passing)).toBe(
      'passing passing passing passing warning critical passing',
    );
  });

  test('count successes in a row, and no failure improves a critical check', async () => {
    const keepers = new Keepers({ success_before_passing: 2, failures_before_critical: 3, failures_before_warning: 1 });
    expect(await keepers.probe(refused, passing, refused, passing, passing)).toBe(
      'critical critical critical critical passing',
    );
  });

  test('keep a result for longer than a check may be silent, and count no failure that a second member does not see', async () => {
    const keepers = new Keepers({ failures_before_critical: 20 });
    await keepers.probe(passing);
    keepers.resultAt.set('a', refused);
    await keepers.pass(60);
    await keepers.probe(...Array(19).fill(refused));
    expect(keepers.statuses).toEqual(['passing']);
    expect(await keepers.probe(refused)).toBe('critical');
  });
});

test('a probed instance is not removed during a mass silence, or in the minute after it', async () => {
  const keepers = new Keepers({ remove_after: 20 });
  keepers.result = silent;
  keepers.noteSilence(true);
  await keepers.pass(70);
  keepers.noteSilence(false);
  await keepers.pass(55);
  expect(keepers.statuses).toEqual(['critical']);
  await keepers.pass(15);
  expect(keepers.statuses).toEqual(['critical', 'removed']);
});
