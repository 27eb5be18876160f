import { expect, onTestFinished, test, vi } from 'vitest';
import { warnFirst } from '../../../src/client/calls/warnings.ts';

test('a warning is logged again only after many other warnings', () => {
  const logged = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  onTestFinished(() => logged.mockRestore());
  const others = Array.from({ length: 3_000 }, (_, count) => `other ${count}`);
  for (const text of ['first', 'first', ...others, 'first']) warnFirst(text, 'Test');
  expect(logged.mock.calls.filter(([text]) => text === 'first')).toHaveLength(2);
});
