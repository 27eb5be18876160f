import type { StoredToken } from '../../replicated/access/tokens.ts';
import type { Finding } from './findings.ts';
import { finding } from './sentences.ts';

/** This file decides when the expiry of a certificate or a token needs an operator (docs/monitoring.md#expiry). */

const maxNoticeMs = 30 * 86_400_000;

/** The recorded time of a token's last use can be this much too early. */
const useUncertaintyMs = 60_000;

/** The time in which one certificate is valid, in milliseconds since 1970. */
export interface Validity {
  readonly fromMs: number;
  readonly untilMs: number;
}

/**
 * How long before its end a validity counts as ending soon. Tools usually renew after half or two thirds of the
 * lifetime, so the last tenth is reached only if the renewal has failed.
 */
function noticeMs({ fromMs, untilMs }: Validity): number {
  return Math.min(maxNoticeMs, Math.max(0, untilMs - fromMs) / 10);
}

/** A certificate that expires soon or has expired. */
export interface ExpiringCertificate {
  /** The position in the chain. The server's own certificate has the position 1. */
  readonly position: number;
  readonly untilMs: number;
  readonly hasExpired: boolean;
}

/** Returns the certificate that ends first, among those that expire soon or have expired. */
export function expiringCertificate(chain: readonly Validity[], nowMs: number): ExpiringCertificate | null {
  let first: ExpiringCertificate | null = null;
  for (const [at, validity] of chain.entries()) {
    const { untilMs } = validity;
    if (nowMs < untilMs - noticeMs(validity) || (first && first.untilMs <= untilMs)) continue;
    first = { position: at + 1, untilMs, hasExpired: nowMs > untilMs };
  }
  return first;
}

export function certificateFindings(member: string, expiring: ExpiringCertificate | null): readonly Finding[] {
  if (!expiring) return [];
  const code = expiring.hasExpired ? 'certificate-expired' : 'certificate-expiring';
  return [finding(code, [member], new Date(expiring.untilMs).toISOString(), expiring.position)];
}

type TokenTimes = Pick<StoredToken, 'createdAtMs' | 'expiresAtMs' | 'usedAtMs'>;

/**
 * Returns the expiry times of the tokens that a client has still used shortly before their end, with the earliest
 * first. A token that was replaced in time is not among them. An expired token stays in the list for as long as its
 * notice lasted, because nobody has to delete it.
 */
export function expiriesOfUsedTokens(tokens: readonly TokenTimes[], nowMs: number): readonly number[] {
  const expiries: number[] = [];
  for (const { createdAtMs, expiresAtMs, usedAtMs } of tokens) {
    if (expiresAtMs === null || usedAtMs === null) continue;
    const notice = noticeMs({ fromMs: createdAtMs, untilMs: expiresAtMs });
    const isInUse = usedAtMs + useUncertaintyMs > expiresAtMs - notice;
    const isDue = nowMs >= expiresAtMs - notice && nowMs < expiresAtMs + Math.max(notice, useUncertaintyMs);
    if (isInUse && isDue) expiries.push(expiresAtMs);
  }
  return expiries.sort((one, other) => one - other);
}

/** The findings name no token, because every reader sees findings, and only admins may list the tokens. */
export function tokenFindings(expiriesMs: readonly number[], nowMs: number): readonly Finding[] {
  const about = (code: 'tokens-expired' | 'tokens-expiring', times: readonly number[]) =>
    times[0] === undefined ? [] : [finding(code, [], times.length, new Date(times[0]).toISOString())];
  const expired = expiriesMs.filter((atMs) => atMs <= nowMs);
  return [...about('tokens-expired', expired), ...about('tokens-expiring', expiriesMs.slice(expired.length))];
}
