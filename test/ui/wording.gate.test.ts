import { expect, it } from 'vitest';
import type { Overview, Problem } from '../../src/shared/model/overview.ts';
import type { Verdict } from '../../src/shared/model/verdict.ts';
import { agentService, nodeKey } from '../../src/shared/replicated/nodes/nodes.ts';
import type { InstanceRecord } from '../../src/shared/replicated/records.ts';
import { effectsOfNodeDrain } from '../../src/ui/pages/nodes/node-effects.ts';
import { shownNodes } from '../../src/ui/pages/nodes/node-words.ts';
import { isToldBySilence, servingSentence } from '../../src/ui/pages/overview/overview-words.ts';
import { remarksOf, summaryOf } from '../../src/ui/pages/problem-summary.ts';

const degraded: Verdict = { state: 'degraded', needs_attention: true, serving: 2, failed: 3 };

function problemWith(verdict: Partial<Verdict>, dependents_total = 0): Problem {
  const counts = { instances: 6, instances_up: 3, instances_expired: 0, dependents_total };
  return { service: 'web', kind: 'unhealthy', ...counts, verdict: { ...degraded, ...verdict } } as Problem;
}

function hosted(name: string, node: string, fields: object = {}, metadata: object = {}): InstanceRecord {
  const id = `${name}-0123456789a${node.at(-1)}`;
  const located = { interfaces: { REST: `http://${node}:8080` }, metadata: { [nodeKey]: node, ...metadata } };
  return { name, id, status: 'up', ...located, ...fields } as unknown as InstanceRecord;
}

it('does not count an instance that is up but drained', () => {
  expect(summaryOf(problemWith({ served_before: 6 }))).toBe('partly down: 2 of 6 instances are serving');
  const overview = { instances: 7, instances_up: 7, instances_serving: 6 } as Overview;
  expect(servingSentence(overview, true)).toBe('6 of 7 instances are serving.');
});

it('names a broken minimum and a version that is not ready', () => {
  expect(remarksOf({ ...degraded, min_up: 3, starting: 3, starting_version: '2.0.0' })).toEqual([
    'Below its minimum: 2 serving, min_up is 3.',
    '3 instances of version 2.0.0 are not ready yet.',
  ]);
  expect(remarksOf({ ...degraded, min_up: 2 })).toEqual([]);
});

it.each([
  ['only lost instances', {}, 1, true],
  ['is down', { state: 'down' }, 0, true],
  ['is down and breaks others', { state: 'down' }, 1, false],
  ['is below its minimum', { min_up: 3 }, 0, false],
  ['also fails a check', { failure: { kind: 'check', instance: 'a' } }, 0, false],
] as const)('decides whether the line of a silence covers a service that %s', (_, verdict, dependents, isTold) => {
  const problem = problemWith({ failure: { kind: 'heartbeats', instance: 'a' }, ...verdict }, dependents);
  const silence = { text: '', since: '', instances: 3 };
  expect(isToldBySilence(problem, { silences: [{ ...silence, services: ['a', 'b', 'c', 'web'] }] })).toBe(isTold);
  expect(isToldBySilence(problem, { silences: [{ ...silence, services: ['a', 'b', 'c', 'd'] }] })).toBe(false);
  expect(isToldBySilence(problem, { silences: [{ ...silence, services: ['a', 'web'] }] })).toBe(false);
});

it.each([
  ['unhealthy', { status: 'unhealthy' }],
  ['in maintenance', { draining: true, maintenance: true }],
  ['drained and silent', { status: 'unhealthy', draining: true, checks: [{ id: 'serfHealth', status: 'critical' }] }],
])('reports that a node is %s', (text, fields) => {
  expect(shownNodes([hosted(agentService, 'h1', fields), hosted('web', 'h1')], {})).toMatchObject([{ text }]);
});

function effectsOfDrainOfH1(instances: readonly InstanceRecord[], total = instances.length) {
  const drained = instances.filter(({ metadata }) => metadata[nodeKey] === 'h1');
  return effectsOfNodeDrain(drained, { instances, total });
}

it('predicts what the drain of a node leaves of each service, with the warnings first', () => {
  const instances = [
    ...['h1', 'h2'].flatMap((node) => [hosted('cache', node), hosted('web', node, {}, { min_up: 2 })]),
    hosted('cache', 'h3', { draining: true }),
    hosted('db', 'h1'),
    hosted('db', 'h2', {}, { environment: 'staging' }),
  ];
  expect(effectsOfDrainOfH1(instances)).toEqual([
    { text: expect.stringMatching(/^web needs 2 .* only web on h2 would remain\./), isWarning: true },
    { text: 'db will have no serving instance in production.', isWarning: true },
    { text: 'cache keeps 1 serving instance.' },
  ]);
});

it('names what a forced drain of a node takes from the environments without a minimum', () => {
  const trial = hosted('web', 'h1', { id: 'trial' }, { environment: 'staging' });
  expect(effectsOfDrainOfH1([hosted('web', 'h1', {}, { min_up: 1 }), trial])).toEqual([
    { text: expect.stringContaining('will refuse this drain'), isWarning: true },
    { text: 'web will have no serving instance in staging.', isWarning: true },
  ]);
});

it('predicts nothing for a preview that the drain of its node skips', () => {
  const [own, other] = [hosted('web', 'h1'), hosted('web', 'h2')];
  const skipped = hosted('web', 'h1', { id: 'trial' }, { environment: 'pr-1-on-staging' });
  expect(effectsOfNodeDrain([own], { instances: [own, other, skipped], total: 3 })).toEqual([
    { text: 'web keeps 1 serving instance in production.' },
  ]);
});

it('says so if it lacks the instances to predict the drain of a node', () => {
  const uncounted = [{ text: expect.stringContaining('too many or too large'), isWarning: true }];
  expect(effectsOfDrainOfH1([hosted('web', 'h1')], 1_001)).toEqual(uncounted);
  expect(effectsOfDrainOfH1(Array.from({ length: 101 }, (_, at) => hosted(`s${at}`, 'h1')))).toEqual(uncounted);
});
