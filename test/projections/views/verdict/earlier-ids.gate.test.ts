import { expect, test } from 'vitest';
import { makingOverview } from '../../../../src/projections/views/overview-maker.ts';
import { findingServiceStates } from '../../../../src/projections/views/verdict/service-states.ts';
import { inOneGo } from '../../../../src/shared/base/slices.ts';
import { parseService } from '../../../../src/shared/consul/definitions.ts';
import { toRegistration } from '../../../../src/shared/consul/mapping.ts';
import { writeReason } from '../../../../src/shared/replicated/causes/recorded-reasons.ts';
import { completeChecks } from '../../../../src/shared/replicated/checks/check-schemas.ts';
import { registration } from '../../../harness/machine-driver.ts';
import { isLongRun } from '../../../long-run.ts';
import { Stage } from '../../roster/stage.ts';

interface Replacement {
  readonly isSafe: boolean;
  /** Whether the checks of the earlier ids fail between the two processes. */
  readonly isNoticed: boolean;
  readonly firstStatus: 'passing' | 'critical';
}

/** Runs a program without a minimum on numbered hosts. It takes a new id at each start. */
class Programs extends Stage {
  readonly #ids = new Map<number, string[]>();
  #starts = 0;

  launch(host: number, status: 'passing' | 'critical' = 'passing'): void {
    const address = `192.0.2.${host + 1}`;
    const Check = { HTTP: `http://${address}/health`, Interval: '1s' };
    const service = parseService({ Name: 'web', ID: `web-${++this.#starts}`, Port: 80, Check }, `h${host}`, address);
    const { body, compat } = toRegistration(service);
    const plain = { ...registration('web', body.id), interfaces: body.interfaces, metadata: body.metadata };
    const checks = completeChecks(body.checks ?? [], body.interfaces, plain.ttl);
    const added = { ...plain, checks, compat, permanent: true } as const;
    this.apply({ type: 'register', registration: added, validateDependencies: false });
    this.#ids.set(host, [...this.#idsOn(host), body.id]);
    this.check(host, status);
  }

  check(host: number, status: 'passing' | 'critical' | 'unknown'): void {
    for (const id of this.#idsOn(host)) this.report(`web/${id}`, status);
  }

  drainAll(host: number): void {
    for (const id of this.#idsOn(host))
      this.apply({ type: 'set-maintenance', name: 'web', id, draining: true, force: true });
  }

  /** Begins a safe restart, whose new process is not ready. */
  restart(host: number, deregisters = false): void {
    const id = this.#idsOn(host).at(-1) ?? '';
    this.apply({ type: 'set-maintenance', name: 'web', id, draining: true, restart: true, force: true });
    if (!deregisters) this.launch(host, 'critical');
    else {
      this.stop(`web/${this.#idsOn(host).pop()}`, 'stopped by SIGTERM');
      for (const earlier of this.#idsOn(host)) this.report(`web/${earlier}`, 'critical');
    }
  }

  /**
   * Starts a process whose agent removes the earlier ids, and lets it serve.
   * @param position how many of the removals come before the new id
   */
  replace(host: number, how: Replacement, position: number): void {
    const earlier = this.#idsOn(host);
    const setDrain = (id: string, draining: boolean) =>
      this.apply({ type: 'set-maintenance', name: 'web', id, draining, restart: true, force: true });
    const remove = (id: string) => this.stop(`web/${id}`, writeReason({ kind: 'replaced-by-new-id' }));
    if (how.isSafe) setDrain(earlier[0] ?? '', true);
    if (how.isNoticed) for (const id of earlier) this.report(`web/${id}`, 'critical');
    this.#ids.delete(host);
    earlier.slice(0, position).forEach(remove);
    this.launch(host, how.firstStatus);
    const [heir = ''] = this.#idsOn(host);
    if (how.isSafe) setDrain(heir, true);
    earlier.slice(position).forEach(remove);
    this.report(`web/${heir}`, 'passing');
    if (how.isSafe) setDrain(heir, false);
  }

  #idsOn(host: number): string[] {
    return this.#ids.get(host) ?? [];
  }
}

/** @param earlierIds their number on each host */
function runPrograms(earlierIds: readonly number[], ageSeconds: number): Programs {
  const programs = new Programs();
  for (const host of earlierIds.keys()) programs.launch(host);
  programs.pass(3_600_000);
  for (const [host, count] of earlierIds.entries()) for (let id = 0; id < count; id++) programs.launch(host);
  programs.pass(ageSeconds * 1_000);
  return programs;
}

const fleets = (isLongRun ? [2, 3, 4] : [2, 3]).flatMap((size) =>
  Array.from({ length: 3 ** size }, (_, digits) =>
    Array.from({ length: size }, (_, host) => 2 * (Math.floor(digits / 3 ** host) % 3)),
  ),
);

test.each([30, 900])(
  'a restart raises the alarm below half of the processes, with earlier ids that are %i s old',
  (age) => {
    for (const earlierIds of fleets) {
      const programs = runPrograms(earlierIds, age);
      for (let restarted = 1; restarted < earlierIds.length; restarted++) {
        programs.restart(restarted - 1);
        const serving = earlierIds.length - restarted;
        expect(programs.verdict().state, `${restarted} of ${earlierIds}`).toBe(serving < restarted ? 'degraded' : 'up');
      }
    }
  },
);

test('a restarting process is one instance that is not ready, and why gives its reason once', async () => {
  const programs = runPrograms([1, 1, 1], 900);
  for (const host of [0, 1]) programs.restart(host);
  expect(programs.verdict()).toMatchObject({ state: 'degraded', serving: 1, starting: 2 });
  expect((await programs.why('web')).summary).not.toContain('It began when');
});

test('a process that has deregistered its latest id lacks only once', () => {
  const programs = runPrograms([1, 1], 900);
  programs.restart(0, true);
  expect(programs.verdict().state).toBe('up');
});

test('processes that were just added do not raise the usual number, beside old ids either', () => {
  const programs = runPrograms([2, 2], 900);
  for (const host of [2, 3, 4]) programs.launch(host);
  for (const host of [0, 2, 3]) programs.restart(host);
  expect(programs.verdict().state).toBe('up');
});

const replacements = [true, false].flatMap((isSafe) =>
  [true, false].flatMap((isNoticed) =>
    (['passing', 'critical'] as const).map((firstStatus): Replacement => ({ isSafe, isNoticed, firstStatus })),
  ),
);

test.each(replacements)('one new id takes the place of all ids that it replaces: %o', async (how) => {
  for (const age of [30, 900])
    for (const ids of [1, 2, 3])
      for (let position = 0; position < ids; position++) {
        const variant = `${ids} ids of ${age} s, ${position} removed first`;
        const programs = runPrograms([ids - 1, 0], age);
        programs.replace(0, how, position);
        expect((await programs.why('web')).summary, variant).toMatch(/^web is up.*: 2 instances are serving/);
        expect(programs.verdict().vacancies, variant).toBeUndefined();
        // No surplus is left that could hide a failure.
        programs.launch(1, 'critical');
        expect(programs.verdict(), variant).toMatchObject({ state: 'degraded', serving: 1, served_before: 2 });
      }
});

/** The process of the first host gets a second id, and then the process of the other host fails. */
function failBesideSecondId(programs: Programs): string {
  for (const host of [0, 1]) programs.launch(host);
  programs.wait(1_000);
  programs.launch(0);
  programs.wait(30);
  programs.check(1, 'critical');
  return programs.now;
}

test('why dates the outage of a process beside the second id of another one', async () => {
  const programs = new Programs();
  const began_at = failBesideSecondId(programs);
  programs.wait(25);
  const at = programs.now;
  expect(await programs.why('web')).toMatchObject({ began_at });
  programs.wait(25);
  programs.check(1, 'passing');
  expect(await programs.why('web')).toMatchObject({ began_at, ended_at: programs.now });
  expect((await programs.why('web', { at })).summary).toContain('At that time, 1 of 2 instances was serving.');
});

test('up_history counts processes', () => {
  const programs = new Programs();
  const startedAt = programs.now;
  const failedAt = failBesideSecondId(programs);
  const { catalog, position, rosters } = programs.state;
  const { problems } = inOneGo(makingOverview(catalog, position, programs.history.recent, { rosters })).value;
  expect(problems[0]?.up_history.slice(-2)).toEqual([
    { at: startedAt, up: 2 },
    { at: failedAt, up: 1 },
  ]);
});

test('the metrics count a draining or unknown process once', () => {
  const programs = runPrograms([2, 0, 2], 30);
  programs.drainAll(0);
  programs.check(2, 'unknown');
  const { catalog, rosters } = programs.state;
  const records = { catalog, rosters, history: programs.history.recent, nowMs: programs.wallMs };
  expect(inOneGo(findingServiceStates(records)).services[0]?.instances).toEqual({
    serving: 1,
    draining: 1,
    unknown: 1,
    starting: 0,
    failed: 0,
  });
});
