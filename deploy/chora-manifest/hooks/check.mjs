/* This script starts a member with the new options, and ends it as soon as it has accepted them. */
import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { existsSync, writeFileSync } from 'node:fs';
import { createInterface } from 'node:readline';

// A parent chart or Argo CD may create the Secret later in this release. If it does not, the rollout stops.
for (const variable of ['MANIFEST_CLUSTER_SECRET_FILE', 'MANIFEST_AUTH_TOKEN_FILE']) {
  const file = process.env[variable];
  if (!file || existsSync(file)) continue;
  console.log(`${file} does not exist yet, so the check uses a random value.`);
  const substitute = `/tmp/${variable}`;
  writeFileSync(substitute, randomBytes(32).toString('hex'), { mode: 0o600 });
  process.env[variable] = substitute;
}

const flags = ['--log-level=info', '--data-dir=/tmp/data', '--backup-dir=/tmp/backups'];
const member = spawn('chora-manifest', ['serve', ...flags], { stdio: ['ignore', 'pipe', 'inherit'] });

// A process with the id 1 ignores signals for which it has no handler.
process.on('SIGTERM', () => process.exit(143));

// A member logs this message after it has read its options, and before it opens a port.
createInterface({ input: member.stdout }).on('line', (line) => {
  if (!line.includes('"msg":"starting"')) return;
  console.log('The options are valid.');
  member.kill('SIGKILL');
  process.exit(0);
});

member.on('close', (code, signal) => {
  console.error(
    `A member cannot start with this release (${signal ?? `exit code ${code}`}), so no member was replaced.`,
  );
  console.error('Remove the cause above, and run "helm upgrade" again.');
  process.exit(1);
});
