/** Checks what scripts/release/level-12.ts has left behind. */

import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { backUpDirectory, readBackupFile, saveBackup, withFile } from '../../../src/member/backup/backup-files.ts';
import { type ProjectedState, restoringState } from '../../../src/projections/roster/projected-state.ts';
import { hashOf } from '../../../src/server/api/access/secrets.ts';
import { inOneGo } from '../../../src/shared/base/slices.ts';
import { instanceOf, pack } from '../../../src/state/registry/catalog/packed-registration.ts';
import { CaptureDecoder, type RegistryCapture } from '../../../src/state/registry/snapshot.ts';
import { callAsAdmin } from '../../harness/released-level-9.ts';
import { call } from '../../harness/rest.ts';

const prefixes = ['in-snapshot', 'in-log'];

export async function captureIn(path: string): Promise<RegistryCapture> {
  const decoder = new CaptureDecoder();
  await withFile(path, (file) => readBackupFile(file, (chunk) => decoder.push(chunk)));
  return decoder.finish();
}

/**
 * Reads the files of an unpacked archive before a member has started on them. A running member would forget the old
 * vacancies, so its reports depend on the date of the test.
 */
export async function expectRowsAndRosters(directory: string): Promise<void> {
  const snapshots = join(directory, 'node-1/snapshots');
  const [snapshot = ''] = readdirSync(snapshots);
  const stored = await captureIn(join(snapshots, snapshot));
  expect(stored.header.format).toBeGreaterThanOrEqual(12);
  expect(stored.rosters.filter(({ service }) => service?.includes('in-log'))).toEqual([]);
  expectRows(stored);

  await saveBackup(join(directory, 'replayed.snapshot'), await backUpDirectory(join(directory, 'node-1')));
  for (const file of ['replayed.snapshot', 'backup.snapshot']) {
    const state = inOneGo(restoringState(await captureIn(join(directory, file))));
    for (const prefix of prefixes) expectRosters(state, prefix);
  }
}

function expectRows({ instances }: RegistryCapture): void {
  const rows = [...instances].map(instanceOf);
  const named = (name: string) => rows.filter(({ registration }) => registration.name === name);
  expect(named('rows')).toMatchObject(
    Array(130).fill({ presumed: 'up', registration: { metadata: { description: '✓' } } }),
  );
  expect([...instances].map(({ registration }) => pack(registration).owningNode)).toContain('node-in-snapshot');
  expect(named('in-snapshot-synced').map(({ registration }) => registration.id)).toEqual(
    expect.arrayContaining(['in-snapshot-held-plain', 'in-snapshot-remote-plain']),
  );
}

function expectRosters({ rosters }: ProjectedState, prefix: string): void {
  const of = (kind: string) => rosters.of(`${kind}-${prefix}`)[0];
  expect(of('expected')).toMatchObject({ environment: 'staging', serving: 1, usual: 131 });
  expect(of('retired')).toBeUndefined();
  expect(of('looping')).toMatchObject({
    last: { minUp: 1 },
    failureSeries: [{ failures: Array(3).fill({ id: 'one' }) }],
  });
  expect(of('looping')?.vacancies.all()).toMatchObject([{ kind: 'failure', failure: { reason: 'exit code 7' } }]);
  expect(of('spare')).toMatchObject({ serving: 2, usual: 1 });
  expect(of('spare')?.notes.all()).toMatchObject([{ of: { id: 'crashed', fate: 'crashed' } }]);
  expect(of('spare')?.starters.all()).toMatchObject([{ of: { id: 'starting' } }]);
  expect(of('restarting')?.vacancies.all()).toMatchObject([{ kind: 'awaited', of: { drain: 'restart' } }]);
}

export async function expectExpectationsInHistory(url: string): Promise<void> {
  const { cluster_events } = await callAsAdmin(url, 'GET', 'history?cluster_events=true&limit=1000');
  for (const prefix of prefixes) {
    const event = { type: 'expected', service: `expected-${prefix}`, environment: 'staging', count: 131 };
    expect(cluster_events).toContainEqual(expect.objectContaining(event));
  }
}

export async function expectDepartures(
  url: string,
  secrets: Readonly<Record<string, Record<string, string>>>,
): Promise<void> {
  for (const prefix of prefixes) {
    const statusOf = async (fate: string) => {
      const headers = { authorization: `Bearer ${secrets[prefix]?.[fate]}` };
      return (await call(url, 'GET', '/v1/whoami', undefined, { headers })).status;
    };
    expect(await Promise.all(['left', 'replaced', 'successor', 'removed'].map(statusOf))).toEqual([401, 401, 200, 200]);
    // Another host gets this name only if the registry still knows that the token's node was removed.
    const node = `removed-${prefix}`;
    const { invitation } = await callAsAdmin(url, 'POST', 'node-invitations', { nodes: node, write: ['pg'] });
    await callAsAdmin(url, 'POST', 'enrolments', { secret: invitation.split('.')[1], node, token_hash: hashOf(node) });
    expect(await statusOf('removed')).toBe(401);
  }
}
