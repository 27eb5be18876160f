import { expect, onTestFinished, test, vi } from 'vitest';
import { processMemoryBytes } from '../../../../src/shared/base/runtime/system-facilities.ts';

test('the memory of the process is unknown while it may open no more files', () => {
  const rss = vi.spyOn(process.memoryUsage, 'rss').mockImplementationOnce(() => {
    throw new Error('EMFILE: too many open files, uv_resident_set_memory');
  });
  onTestFinished(() => rss.mockRestore());
  expect(processMemoryBytes()).toBeNull();
  expect(processMemoryBytes()).toBeGreaterThan(0);
});
