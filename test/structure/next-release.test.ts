import { expect, test } from 'vitest';
import { changedFiles, nextTextOf } from '../process/releases/next-release.ts';
import { read } from './imports.ts';

// Otherwise, only the extended tests would report a quoted line that has changed.
test.each(changedFiles)('the invented release of the upgrade test still fits %s', (file) => {
  expect(nextTextOf(file)).not.toBe(read(file));
});
