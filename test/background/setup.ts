import { spawnSync } from 'node:child_process';
import { constants, setPriority } from 'node:os';
import { beforeEach } from 'vitest';
import { backgroundLimitMs } from './time-limit.ts';

// A worker lowers its own priority, because Vitest gives the start of a worker only a minute.
setPriority(constants.priority.PRIORITY_LOW);
// With this policy, Linux also interrupts the worker as soon as another process wakes up. Without `chrt`, nothing changes.
spawnSync('chrt', ['--idle', '--all-tasks', '--pid', '0', String(process.pid)]);

beforeEach(({ task }) => {
  if (task.timeout >= backgroundLimitMs) return;
  throw new Error(
    `A test in the background can wait for a core for longer than its limit of ${task.timeout} ms. ` +
      'Pass that limit through timeLimit() from test/background/time-limit.ts.',
  );
});
