import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { RestoredMember } from '../../../src/cli/serve/restored-member.ts';
import type { Backup } from '../../../src/member/backup/backup-files.ts';
import { readOptions } from '../../../src/server/config/options.ts';
import { recordedOptionsOf } from '../../../src/server/option-records.ts';

const [secret, otherSecret] = ['s'.repeat(32), 'o'.repeat(32)];
const flags = { 'cluster-secret': secret, 'backup-dir': '/backups' };
const backup = {
  origin: { clusterId: 'manifest', ...recordedOptionsOf(readOptions({ flags, environment: {} })) },
  meta: { membership: { voters: ['node-1'], joined: [] } },
} as unknown as Backup;

test.each([
  { restore: 'an old member', nodeId: 'node-1', given: secret, backupDir: '/backups' },
  { restore: 'an old member with a new secret', nodeId: 'node-1', given: otherSecret, backupDir: '/backups' },
  { restore: 'a renamed member', nodeId: 'new', given: secret, backupDir: '/backups' },
  { restore: 'a trial', nodeId: 'trial', given: otherSecret, backupDir: undefined },
  { restore: 'a trial with a folder', nodeId: 'trial', given: otherSecret, own: '/own', backupDir: '/own' },
])('$restore saves its backups in $backupDir', async ({ nodeId, given, own, backupDir }) => {
  const folder = mkdtempSync(join(tmpdir(), 'manifest-restored-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const clusterSecretFile = join(folder, 'secret');
  writeFileSync(clusterSecretFile, given, { mode: 0o600 });
  const chosen = { nodeId, clusterSecretFile, ...(own && { backupDir: own }) };
  const { options } = await new RestoredMember(join(folder, 'data'), chosen, null).choose(backup);
  expect(options['backup-dir']).toBe(backupDir);
});
