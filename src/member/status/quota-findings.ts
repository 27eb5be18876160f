import type { Finding } from '../../shared/model/advice/findings.ts';
import { finding } from '../../shared/model/advice/sentences.ts';

/** The status warns from this share of a quota on, so that an operator can act before clients are refused. */
const almostFull = 0.8;

/** Each store reports the share of its quota that is used, from 0 to 1. */
export type Stores = Readonly<Record<'keys' | 'sessions' | 'locks', { readonly fullness: number }>>;

/** Returns a finding for each store whose quota is almost reached. All members have the same stores. */
export function quotaFindings({ keys, sessions, locks }: Stores): readonly Finding[] {
  const shares = [
    ['keys-almost-full', keys.fullness],
    ['sessions-almost-full', sessions.fullness],
    ['claims-almost-full', locks.fullness],
  ] as const;
  return shares.flatMap(([code, share]) => (share < almostFull ? [] : finding(code, [], Math.floor(100 * share))));
}
