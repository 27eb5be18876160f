import { expect, test } from 'vitest';
import type { Problem } from '../../src/shared/model/overview.ts';
import type { Verdict, VerdictState } from '../../src/shared/model/verdict.ts';
import { shownVerdict, verdictOfService, verdictWith, worstOutages } from '../../src/ui/parts/shown-verdict.ts';

const downInProduction: Verdict = {
  ...verdictWith('down'),
  environment: 'production',
  others: [{ ...verdictWith('up'), environment: 'staging' }],
};

test('shows the verdict of the registry, whatever the status of the service is', () => {
  const verdict = verdictOfService({ status: 'up', verdict: downInProduction });
  expect(shownVerdict(verdict)).toEqual({ text: 'down in production', icon: 'down', colour: 'bad' });
});

test.each([
  ['up', 'up'],
  ['unhealthy', 'down'],
] as const)('shows the status %s of the copies from a peer region as %s', (status, text) => {
  expect(shownVerdict(verdictOfService({ status })).text).toBe(text);
});

test('shows a state of a later release as a warning if it needs attention', () => {
  const verdict = { ...verdictWith('down'), state: 'overloaded' as VerdictState };
  expect(shownVerdict(verdict)).toEqual({ text: 'overloaded', icon: 'degraded', colour: 'warn' });
});

test('names only outages with the same verdict in a headline', () => {
  const verdicts = {
    db: verdictWith('down'),
    search: downInProduction,
    shop: verdictWith('down'),
    pdf: verdictWith('missing'),
  };
  const problems = Object.entries(verdicts).map(
    ([service, verdict]) => ({ service, verdict, instances: 0 }) as Problem,
  );
  expect(worstOutages(problems)).toEqual({ services: ['db', 'shop'], text: 'down' });
  expect(worstOutages(problems.slice(3)).services).toEqual([]);
});
