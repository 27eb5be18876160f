import { connect } from 'node:http2';
import type { Check, CheckResult } from '../replicated/checks/checks.ts';
import { endpointText } from '../replicated/endpoints.ts';
import type { Attempt } from './attempt.ts';
import { noTlsOutput, resultOfError } from './probe-errors.ts';

/** Consul's checks of this type use TLS by default, unlike all its others. */
const withoutTls = `${noTlsOutput}. Set h2ping_use_tls = false in a check for Consul, or else omit tls`;

/** Sends one HTTP/2 ping on a new connection. The kernel accepts connections for a hung process, but acknowledges no ping. */
export function probeH2Ping({ tls = false }: Check, attempt: Attempt): Promise<CheckResult> {
  return new Promise((resolve, fail) => {
    const origin = `${tls ? 'https' : 'http'}://${endpointText(attempt.endpoint)}`;
    const session = connect(origin, { createConnection: () => attempt.connect(tls, 'h2') });
    // A wrong choice of TLS is the usual cause of both failures.
    const critical = (problem: string) =>
      resolve({ status: 'critical', output: `${problem} (the ping was sent ${tls ? 'with' : 'without'} TLS)` });
    session.on('error', (error: NodeJS.ErrnoException) => {
      if (error.code?.startsWith('ERR_HTTP2_')) critical('The response is not HTTP/2');
      else if (resultOfError(error)?.output === noTlsOutput) resolve({ status: 'critical', output: withoutTls });
      else fail(error);
    });
    session.once('close', () => critical('The target closed the connection'));
    session.once('connect', () => {
      if (session.destroyed) return;
      session.ping((error) => {
        // A ping fails only when its session ends, and the events of the session have the cause.
        if (error) return;
        resolve({ status: 'passing', output: 'HTTP2 ping was successful' });
        session.destroy();
      });
    });
  });
}
