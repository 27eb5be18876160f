import { asOutput, type ProbeResult } from '../model/checks/probe-results.ts';
import { silenceOutputs } from '../replicated/checks/checks.ts';
import { maxHeaderBytes } from './http-probe.ts';

/** These errors mean that this member's machine lacks something. They say nothing about the target. */
const memberErrors: Readonly<Record<string, string>> = {
  EMFILE: 'The probe process has too many open files',
  ENFILE: 'The machine of the member has too many open files',
  ENOBUFS: 'The machine of the member has no free network buffers',
  ENOMEM: 'The machine of the member has no free memory',
  EADDRNOTAVAIL: 'The machine of the member has no free port or no address for this connection',
};

const targetErrors: Readonly<Record<string, string>> = {
  ECONNREFUSED: 'Connection refused',
  ECONNRESET: 'The target closed the connection',
  EHOSTUNREACH: silenceOutputs.host_unreachable,
  ENETUNREACH: silenceOutputs.network_unreachable,
  HPE_HEADER_OVERFLOW: `The headers of the response are larger than ${maxHeaderBytes / 1024} KiB`,
};

export const noTlsOutput = 'The target does not speak TLS';

/**
 * Turns the error of a connection into a result. The output depends only on the error's code and on OpenSSL's reason. The rest of
 * its message can contain text of the target, or a local port that differs each time and would cause a write at each probe.
 */
export function resultOfError(error: unknown): ProbeResult {
  // A name with several addresses has one error for each address.
  const { code = 'an error', message } = (
    error instanceof AggregateError ? error.errors[0] : error
  ) as NodeJS.ErrnoException;
  const ofMember = memberErrors[code];
  if (ofMember) return { status: 'unknown', output: ofMember, isMemberFailure: true };
  const [, tlsReason] = /SSL routines:\w*:([\w /.-]+):/.exec(message ?? '') ?? [];
  const output = tlsReason ? describeHandshake(tlsReason) : (targetErrors[code] ?? describe(String(code)));
  return { status: 'critical', output: asOutput(output) };
}

/** An alert is a refusal by the target. The other reasons are findings of the probe. */
function describeHandshake(reason: string): string {
  if (/wrong version number|packet length too long|unknown protocol/.test(reason)) return noTlsOutput;
  const [, alert] = / alert (.+)/.exec(reason) ?? [];
  if (!alert) return `The TLS handshake failed: ${reason}`;
  if (/certificate|unknown ca/.test(alert))
    return 'The target demands a client certificate, which checks do not present';
  const hint = alert === 'handshake failure' ? '. It may demand a client certificate, which checks do not present' : '';
  return `The target refused the TLS handshake: ${alert}${hint}`;
}

function describe(code: string): string {
  if (code.startsWith('HPE_')) return 'The response is not HTTP/1.1';
  if (/CERT|_VERIFY_/.test(code)) return `The certificate is not accepted: ${code}`;
  return `The probe failed with ${code}`;
}
