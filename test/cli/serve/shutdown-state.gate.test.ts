import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { isShuttingDown } from '../../../src/cli/serve/systemd.ts';
import { temporaryDirectory } from '../../agent/forward/bench.ts';

test.each([
  ['stopping', true],
  ['degraded', false],
  [null, false],
])('if systemctl prints %s, a shutdown is %s', async (state, expected) => {
  const directory = temporaryDirectory();
  if (state) writeFileSync(join(directory, 'systemctl'), `#!/bin/sh\necho ${state}\nexit 1\n`, { mode: 0o755 });
  vi.stubEnv('PATH', directory);
  onTestFinished(() => void vi.unstubAllEnvs());
  expect(await isShuttingDown()).toBe(expected);
});
