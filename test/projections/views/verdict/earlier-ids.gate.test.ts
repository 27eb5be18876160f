import { expect, test } from 'vitest';
import { parseService } from '../../../../src/shared/consul/definitions.ts';
import { toRegistration } from '../../../../src/shared/consul/mapping.ts';
import { completeChecks } from '../../../../src/shared/model/checks/check-schemas.ts';
import { registration } from '../../../harness/machine-driver.ts';
import { isLongRun } from '../../../long-run.ts';
import { Stage } from '../../roster/stage.ts';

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
    for (const id of this.#idsOn(host)) this.report(`web/${id}`, status);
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
