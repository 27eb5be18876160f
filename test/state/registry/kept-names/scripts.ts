import { expect } from 'vitest';
import { claimsOn } from '../../../../src/member/service/claims.ts';
import type { ProjectedState } from '../../../../src/projections/roster/projected-state.ts';
import type { Environment } from '../../../../src/shared/replicated/records.ts';
import type { ChangeSourceCommand } from '../../../../src/shared/replicated/sources/source-commands.ts';
import { Incidents } from '../../../harness/incidents.ts';
import { testContext } from '../../../member/test-context.ts';
import { changing, opening, putOf } from '../sources/source-commands.ts';

export const preview = 'pr-12-on-staging';
export const [hour, day] = [3_600, 86_400];

/** Returns the environments that have the service `web` or keep its name, for a lookup of the nearest region. */
export function claimsIn(state: ProjectedState, datacenter = 'nearest', settings: object = {}): string {
  const context = testContext({ state });
  Object.assign(context.settings, settings);
  return claimsOn(context, 'web', { named: [preview] }, datacenter).join(' ');
}

function change(stage: Incidents, region: string, changes: Partial<ChangeSourceCommand>): void {
  const { result } = stage.apply(opening(region, { kind: 'manifest', distance: 100 }));
  const leaseId = result.type === 'source-opened' ? result.leaseId : undefined;
  const changed = stage.apply(changing(region, leaseId ?? 0, { ...changes, inSync: true, close: true }));
  expect(changed.result).toMatchObject({ type: 'source-changed' });
}

/** An act has a subject, such as an id, `REGION/ID` or a number, and can have an environment. */
const acts: Record<string, (stage: Incidents, subject: string, environment: Environment) => unknown> = {
  start: (stage, id, environment) => stage.start(`web/${id}`, { host: id, ...(environment && { environment }) }),
  stop: (stage, id) => stage.stop(`web/${id}`, 'stopped by SIGTERM'),
  crash: (stage, id) => stage.crash(`web/${id}`),
  fail: (stage, id) => stage.lapse(`web/${id}`),
  expire: (stage, id) => stage.lapse(`web/${id}`, 'removed'),
  drain: (stage, id) => stage.drain(`web/${id}`),
  restart: (stage) => stage.newTerm(true),
  expect: (stage, count, environment) =>
    stage.apply({ type: 'expect', name: 'web', environment, count: Number(count) }),
  wait(stage, seconds) {
    stage.pass(Number(seconds) * 1_000);
    stage.apply({ type: 'advance-clock' });
  },
  /** Only the wall clock moves. */
  skew(stage, seconds) {
    stage.wallMs += Number(seconds) * 1_000;
    stage.apply({ type: 'advance-clock' });
  },
  put(stage, subject, environment) {
    const [region = '', id = ''] = subject.split('/');
    change(stage, region, { puts: [putOf(region, id, { name: 'web', metadata: environment ? { environment } : {} })] });
  },
  remove(stage, subject) {
    const [region = '', id = ''] = subject.split('/');
    change(stage, region, { removals: [{ name: 'web', id: `${region}-${id}` }] });
  },
  delete: (stage, name) => stage.apply({ type: 'delete-source', name }),
  lapse(stage) {
    const items = stage.state.sources.dueAt(stage.leaseMs);
    stage.apply({ type: 'expire', term: stage.state.position.term, items });
  },
};

/** Plays acts such as `start live production`, `put us/live` or `wait 600` on the service `web`. */
export function play(script: string, stage = new Incidents()): Incidents {
  for (const act of script.split(', ')) {
    const [verb = '', subject = '', environment] = act.split(' ');
    (acts[verb] ?? expect.unreachable(`${act} is no act.`))(stage, subject, environment as Environment);
  }
  return stage;
}

export const beside = 'start live, start test staging';
export const labelled = 'start live production';
export const outage = `${labelled}, start test staging, stop live`;
export const crashed = `start own ${preview}, crash own`;
export const copiedOutage = 'put us/live production, put us/test staging, remove us/live';
export const kept = 'production staging';
