import { X509Certificate } from 'node:crypto';
import type { Logger } from 'pino';
import { expiringCertificate, type Validity } from '../../model/advice/expiry.ts';

/** The warning is repeated after this time, so that it is also in the recent part of the log. */
const warnEveryMs = 86_400_000;

/** Returns the validity of each certificate in a PEM text, in the order of the text. */
export function validitiesIn(pem: string): readonly Validity[] {
  const blocks = pem.match(/-----BEGIN (?:TRUSTED |X509 )?CERTIFICATE-----[\s\S]*?-----END [A-Z\d ]+-----/g) ?? [];
  return blocks.map((block) => {
    const { validFrom, validTo } = new X509Certificate(block);
    return { fromMs: Date.parse(validFrom), untilMs: Date.parse(validTo) };
  });
}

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
