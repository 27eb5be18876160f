import { expect, test } from 'vitest';
import { checkProblem } from '../../../src/cli/terminal/checks.ts';
import type { CheckRecord } from '../../../src/shared/replicated/checks/checks.ts';

test('an error page in the output of a check becomes one line', () => {
  const check = { id: 'http', status: 'critical', output: 'HTTP 404: <html>\r\n\t<h1>Not Found</h1>' };
  const checks = [check as CheckRecord];
  expect(checkProblem({ metadata: {}, checks })).toBe('http is critical (HTTP 404: <html> <h1>Not Found</h1>)');
});
