import type { Logger } from 'pino';
import { warnEveryMs } from '../../client/calls/expiry-warnings.ts';
import { expiringCertificate, type Validity } from '../../shared/model/advice/expiry.ts';

/** Returns a function that logs a warning if a certificate of the chain expires soon or has expired. */
export function expiryLog(logger: Logger): (chain: readonly Validity[]) => void {
  let last = { about: '', atMs: 0 };
  return (chain) => {
    const nowMs = Date.now();
    const expiring = expiringCertificate(chain, nowMs);
    const about = JSON.stringify(expiring);
    if (about === last.about && nowMs - last.atMs < warnEveryMs) return;
    last = { about, atMs: nowMs };
    if (!expiring) return;
    const problem = expiring.hasExpired ? 'has expired, so clients reject it' : 'expires soon';
    logger.warn(
      { expires_at: new Date(expiring.untilMs).toISOString(), position_in_chain: expiring.position },
      `a certificate in tls-cert ${problem}: replace the files of tls-cert and tls-key, which needs no restart`,
    );
  };
}

/** Returns the gauges about the certificates of a member or a gateway. Without TLS, the chain is empty. */
export function certificateGauges(chain: readonly Validity[] = []): Record<string, number> {
  const ends = chain.map(({ untilMs }) => untilMs / 1_000);
  return {
    certificate_expires_at_seconds: ends.length > 0 ? Math.min(...ends) : Number.NaN,
    certificate_expiring: expiringCertificate(chain, Date.now()) ? 1 : 0,
  };
}
