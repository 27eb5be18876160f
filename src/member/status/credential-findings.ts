import { memberIds } from '../../consensus/raft/membership.ts';
import type { NodeId, RaftStatus } from '../../consensus/raft/types.ts';
import type { Finding } from '../../shared/model/advice/findings.ts';
import type { FindingCode } from '../../shared/model/advice/sentences.ts';
import type { HeardReport } from './member-reports.ts';

/**
 * A member reports the problems of its certificate and of its JWT issuers among its `dataFindings`. Unlike
 * problems with data, they never explain why a member has stopped.
 */

export const certificateCodes: readonly FindingCode[] = ['certificate-expired', 'certificate-expiring'];
export const issuerCodes: readonly FindingCode[] = [
  'issuer-without-keys',
  'issuer-keys-outdated',
  'issuer-without-secret',
];
export const credentialCodes: readonly string[] = [...certificateCodes, ...issuerCodes];

/** Returns the findings with these codes that the running members have reported. */
export function ofRunningMembers(
  { raft, reports }: { readonly raft: RaftStatus; readonly reports: ReadonlyMap<NodeId, HeardReport> },
  codes: readonly string[],
): readonly Finding[] {
  return memberIds(raft.membership).flatMap((id) => {
    const heard = reports.get(id);
    return heard?.reachable ? heard.report.dataFindings.filter(({ code }) => codes.includes(code)) : [];
  });
}
