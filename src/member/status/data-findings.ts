import type { Finding } from '../../shared/model/advice/findings.ts';
import { finding } from '../../shared/model/advice/sentences.ts';
import type { CheckKeeper } from '../checks/check-keeper.ts';
import type { MemberContext } from '../context/member-context.ts';
import type { SnapshotKeeper } from '../log/snapshot-keeper.ts';

/**
 * Returns the problems with this member's files and probes. Only this member can see them, so it includes them in its
 * report: an operator may ask any member for the status.
 */
export function diagnoseData(
  { settings, facilities }: MemberContext,
  { discardReason }: Pick<SnapshotKeeper, 'discardReason'>,
  { probeProblem }: Pick<CheckKeeper, 'probeProblem'>,
): readonly Finding[] {
  const self = [settings.nodeId];
  const findings: Finding[] = [];
  // A member with missing files keeps running. A cleanup job may have deleted them on all machines, and then the only
  // copy of the data is in memory.
  const missing = facilities.missingFiles?.() ?? [];
  const historyFailure = facilities.archive?.failure ?? null;
  if (missing.length > 0) findings.push(finding('missing-files', self, missing));
  // A failed history is reported only if no files are missing, because its advice is to restart the member.
  else if (historyFailure !== null) findings.push(finding('history-failed', self, historyFailure));
  if (discardReason) findings.push(finding('snapshots-discarded', self, discardReason));
  if (facilities.areBackupsFailing?.()) findings.push(finding('backups-failing', self));
  else if (facilities.keepsFewerBackups?.()) findings.push(finding('backups-deleted', self));
  if (probeProblem !== null) findings.push(finding('probes-failing', self, probeProblem));
  return findings;
}
