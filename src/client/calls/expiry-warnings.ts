/** This file warns about the certificates and CAs that a process has read (docs/monitoring.md#expiry). */

import { expiringCertificate, type Validity } from '../../shared/model/advice/expiry.ts';

/** A warning is repeated after this time, so that it is also in the recent part of the log. */
export const warnEveryMs = 86_400_000;

const checkEveryMs = 3_600_000;

/** Returns the validity of each readable certificate in a PEM text, in the order of the text. */
export function validitiesIn(pem: string): readonly Validity[] {
  const { X509Certificate } = process.getBuiltinModule('node:crypto');
  const blocks = pem.match(/-----BEGIN (?:TRUSTED |X509 )?CERTIFICATE-----[\s\S]*?-----END [A-Z\d ]+-----/g) ?? [];
  return blocks.flatMap((block) => {
    try {
      const { validFrom, validTo } = new X509Certificate(block);
      return { fromMs: Date.parse(validFrom), untilMs: Date.parse(validTo) };
    } catch {
      // The connection that needs this certificate reports the problem.
      return [];
    }
  });
}

/** A chain needs all of its certificates. A list of CAs often keeps expired ones beside their successors. */
type Content = 'chain' | 'authorities';

/** Returns a warning if a certificate expires soon or has expired. @param where names the setting or the file */
export function expiryWarning(pem: string, content: Content, where: string): string | null {
  const nowMs = Date.now();
  const all = validitiesIn(pem);
  const current = all.filter(({ untilMs }) => untilMs >= nowMs);
  const expiring = expiringCertificate(content === 'authorities' && current.length > 0 ? current : all, nowMs);
  if (!expiring) return null;
  const [what, end] = [content === 'chain' ? 'certificate' : 'CA', new Date(expiring.untilMs).toISOString()];
  return expiring.hasExpired
    ? `a ${what} in ${where} expired at ${end}: replace it, or correct the clock of this machine`
    : `a ${what} in ${where} expires at ${end}: replace it before then, or the connections that need it will fail`;
}

/** Returns a function that is cheap enough to call at each use of the certificates. It repeats a warning once a day. */
export function expiryCheck(content: Content, where: string, warn: (text: string) => void): (pem?: string) => void {
  let last = { pem: '', atMs: 0, pauseMs: 0 };
  return (pem = '') => {
    if (pem === last.pem && Math.abs(Date.now() - last.atMs) < last.pauseMs) return;
    const warning = expiryWarning(pem, content, where);
    last = { pem, atMs: Date.now(), pauseMs: warning ? warnEveryMs : checkEveryMs };
    if (warning) warn(warning);
  };
}

/** Checks a certificate and its CAs now, and then regularly until `signal` is aborted or the process ends. */
export function watchExpiry(
  read: () => { readonly cert?: string | undefined; readonly ca?: string | undefined } | null,
  where: string,
  warn: (text: string) => void,
  signal?: AbortSignal,
): void {
  const [checkChain, checkCa] = [expiryCheck('chain', where, warn), expiryCheck('authorities', where, warn)];
  const check = () => {
    try {
      const { cert, ca } = read() ?? {};
      checkChain(cert);
      checkCa(ca);
    } catch {
      // The request that needs an unreadable file reports the problem.
    }
  };
  check();
  const timer = setInterval(check, checkEveryMs).unref();
  signal?.addEventListener('abort', () => clearInterval(timer));
}
