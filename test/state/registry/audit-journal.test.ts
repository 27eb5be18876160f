import { expect, test } from 'vitest';
import type { AuditReport } from '../../../src/shared/replicated/access/audit.ts';
import { AuditJournal, auditLimits, combinedForMs } from '../../../src/state/registry/journal/audit-journal.ts';

function reportAt(atMs: number, more: Partial<AuditReport> = {}): AuditReport {
  const note = { operation: 'drain', identity: 'ops', address: '10.0.0.1', result: 'done' } as const;
  return { ...note, isRead: false, atMs, lastMs: atMs, count: 1, ...more };
}

function record(journal: AuditJournal, batch: string, reports: readonly AuditReport[], member = 'a'): void {
  journal.record({ type: 'record-audit', member, batch, reports }, 0);
}

test('equal reads of one member are combined for an hour, and changes never are', () => {
  const journal = new AuditJournal();
  const read = { isRead: true };
  record(journal, '1', [reportAt(0, read), reportAt(0), reportAt(0), reportAt(combinedForMs - 1, read)]);
  record(journal, '2', [reportAt(1, read)], 'b');
  record(journal, '3', [reportAt(1, { ...read, identity: 'other' }), reportAt(combinedForMs, read)]);
  expect(journal.entries.map(({ count }) => count)).toEqual([2, 1, 1, 1, 1, 1]);
});

test('a repeated command has no effect, even if it only added to a count', () => {
  const journal = new AuditJournal();
  for (const batch of ['1', '1', '2', '2']) record(journal, batch, [reportAt(0, { result: 'refused' })]);
  expect(journal.entries).toMatchObject([{ count: 2 }]);
});

test.each<Partial<AuditReport>>([{ result: 'refused' }, { result: 'failed' }, { isRead: true }])(
  'entries with %j displace neither changes nor downloads of backups',
  (kind) => {
    const journal = new AuditJournal();
    const kept = [reportAt(0), reportAt(0, { operation: 'backup', isRead: true })];
    const flood = Array.from({ length: auditLimits.entriesPerType + 5 }, (_, at) => reportAt(at * combinedForMs, kind));
    record(journal, '1', [...kept, ...flood]);
    expect(journal.entries.slice(0, 3)).toMatchObject([...kept, { number: 8 }]);
    expect(journal.entries).toHaveLength(auditLimits.entriesPerType + 2);
  },
);

test.each<[string, Partial<AuditReport>]>([
  ['delete-keys', { identity: 'vault' }],
  ['revoke-lock', { address: '10.0.0.2' }],
])('a caller that floods the audit with %s displaces only its own entries', (operation, caller) => {
  const journal = new AuditJournal();
  const kept = [reportAt(0), reportAt(0, { operation, target: 'config' })];
  const flood = Array.from({ length: auditLimits.entriesPerType + 5 }, (_, at) =>
    reportAt(at, { operation, target: `item-${at}`, ...caller }),
  );
  record(journal, '1', [...kept, ...flood]);
  expect(journal.entries.slice(0, 3)).toMatchObject([...kept, { target: 'item-6' }]);
  expect(journal.entries).toHaveLength(auditLimits.entriesPerType + 1);
});
