import { connect, isIP, type Socket } from 'node:net';
import * as tls from 'node:tls';
import type { Address } from '../address.ts';
import { explainHandshakeFailure, otherSecret } from '../tls/peer-tls.ts';
import { ShortHandshake } from '../tls/short-handshake.ts';
import { sharedLookup } from './shared-lookup.ts';
import type { TransportTimings } from './timings.ts';

export interface ProbeProblem {
  readonly message: string;
  /**
   * `exited`: nothing listens at this address, so the process that did has ended. `untrusted`: the server is not the peer, or
   * does not use TLS, or interrupts the handshake. `closed`: the server closed the connection, as one with TLS does without.
   * `slow`: the handshake timed out.
   */
  readonly cause: 'exited' | 'untrusted' | 'closed' | 'slow' | 'unknown';
}

/** Members send 3 KB until the first frames of HTTP/2, and 1 KB more with a key exchange that resists quantum computers. */
const mostHandshakeBytes = 6 * 1024;

/** Connection preface and empty settings (RFC 9113, section 3.4). A server with TLS closes the connection when it gets this. */
const preface = Buffer.concat([
  Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n'),
  Buffer.from([0, 0, 0, 4, 0, 0, 0, 0, 0]),
]);

/**
 * Finds out whether a server answers at an address. An HTTP/2 server speaks first (RFC 9113, section 3.4), so its first
 * bytes show a process that runs; an accepted connection alone shows only its kernel.
 *
 * grpc-js puts no limit on the time in which a connection is made: one that is swallowed on its way, or accepted by a
 * stopped process, would be waited for until TCP gives up, and its socket cannot be closed from outside. So nothing is
 * handed to grpc-js before this has succeeded.
 *
 * @param security `null` for plaintext
 * @param kind `connect` ends when the connection is accepted. `speak` finds out whether a silent server requires TLS. Both only
 *   without `security`
 * @param settled called once: with `null` and the IP address when a server answered, else with what went wrong. Not called
 *   once cancelled
 * @returns cancels the probe
 */
export function probe(
  address: Address,
  security: tls.ConnectionOptions | null,
  { connectTimeoutMs, handshakeTimeoutMs }: Pick<TransportTimings, 'connectTimeoutMs' | 'handshakeTimeoutMs'>,
  kind: 'connect' | 'listen' | 'speak',
  settled: (problem: ProbeProblem | null, reached: Address) => void,
): () => void {
  let isOver = false;
  let reached = address;
  let timer: NodeJS.Timeout | undefined;
  const socket = connect({ ...address, lookup: sharedLookup });
  const secure = security && connectTls(socket, security, () => finish(otherSecret, 'untrusted'));
  const finish = (message: string | null, cause: ProbeProblem['cause'] = 'unknown') => {
    if (isOver) return;
    cancel();
    settled(message === null ? null : { message, cause }, reached);
  };
  const limit = (ms: number, cause?: ProbeProblem['cause']) => {
    clearTimeout(timer);
    if (!isOver) timer = setTimeout(() => finish(`no response within ${ms} ms`, cause), ms);
  };
  // The lookup of a name has no limit here: while a name server is down, each lookup takes 5 s, also the next one.
  if (isIP(address.host) !== 0) limit(connectTimeoutMs);
  else socket.once('lookup', () => limit(connectTimeoutMs));
  socket.once('connect', () => {
    reached = { ...address, host: socket.remoteAddress ?? address.host };
    if (kind === 'connect') finish(null);
    else limit(handshakeTimeoutMs, 'slow');
  });
  const cancel = () => {
    isOver = true;
    clearTimeout(timer);
    secure?.destroy();
    socket.destroy();
  };
  const broken = (message: string, cause?: ProbeProblem['cause']) => {
    // It may have sent certificates, and verifying them can take 0.1 s of CPU time. So the next attempt waits longer.
    if (secure && !secure.authorized && socket.bytesRead > 0) finish('it interrupts the TLS handshake', 'untrusted');
    else finish(message, cause);
  };
  socket.on('error', (error: NodeJS.ErrnoException) =>
    broken(error.code ?? error.message, error.code === 'ECONNREFUSED' ? 'exited' : 'unknown'),
  );
  secure?.on('error', (error: NodeJS.ErrnoException) => {
    const distrust = explainHandshakeFailure(error, secure);
    if (distrust === null) broken(error.code ?? error.message);
    else finish(distrust, 'untrusted');
  });
  const answers = secure ?? socket;
  answers.on('close', () => broken('the connection was closed', 'closed'));
  answers.once('data', () => finish(null));
  if (kind === 'speak') socket.write(preface);
  return cancel;
}

function connectTls(socket: Socket, security: tls.ConnectionOptions, exceeded: () => void): tls.TLSSocket {
  const stream = new ShortHandshake(socket, mostHandshakeBytes, exceeded);
  const secure = tls.connect({ ...security, socket: stream });
  stream.readBy(secure);
  return secure;
}
