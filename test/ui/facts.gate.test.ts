import { expect, it } from 'vitest';
import type { ServiceFact } from '../../src/shared/model/causes/service-facts.ts';
import type { Problem } from '../../src/shared/model/overview.ts';
import type { Verdict } from '../../src/shared/model/verdict.ts';
import { rowFactsOf } from '../../src/ui/pages/overview/row-facts.ts';

const verdict: Verdict = { state: 'degraded', needs_attention: true, serving: 1, failed: 1, served_before: 2 };
const rows = { services: new Set(['db']), nodes: new Set(['h1']) };

const facts: readonly ServiceFact[] = [
  { kind: 'node', subject: 'h1', text: 'The disk of h1 is full.' },
  { kind: 'dependency', subject: 'db', text: 'Calls to db fail. They time out.' },
  { kind: 'dependency', subject: 'mail', text: 'mail has just failed.' },
  { kind: 'advice', subject: 'web', text: 'Run expect.' },
];

it('refers to the other rows of the overview instead of repeating them', () => {
  const { own, elsewhere } = rowFactsOf({ service: 'web', verdict, facts } as Problem, rows);
  expect([own, elsewhere]).toEqual([facts.slice(2), facts.slice(0, 2)]);
});

it('keeps the cause of a problem that has no facts', () => {
  const failure = { kind: 'crash', instance: 'web-2', reason: 'exit code 7' } as const;
  const { own } = rowFactsOf({ service: 'web', verdict: { ...verdict, failure } } as Problem, rows);
  expect(own.map(({ text }) => text)).toEqual(['web-2 crashed (exit code 7).']);
});
