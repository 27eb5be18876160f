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
   * - `exited`: nothing listens at this address, so the peer's process has ended
   * - `untrusted`: the server is not the peer, does not use TLS, or interrupts the handshake
   * - `closed`: the server closed the connection, as a TLS server does with a plaintext client
   * - `slow`: the handshake timed out
   */
  readonly cause: 'exited' | 'untrusted' | 'closed' | 'slow' | 'unknown';
}

/**
 * The most bytes that a server may send up to its first HTTP/2 frames. Members send 3 KB, or 4 KB with a post-quantum
 * key exchange.
 */
const maxHandshakeBytes = 6 * 1024;

/** Connection preface and empty settings (RFC 9113, section 3.4). A server with TLS closes the connection when it gets this. */
const preface = Buffer.concat([
  Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n'),
  Buffer.from([0, 0, 0, 4, 0, 0, 0, 0, 0]),
]);

/**
 * Tests whether a server responds at an address. An HTTP/2 server sends its settings first (RFC 9113, section 3.4), so
 * its first bytes prove that the process runs. An accepted connection proves only that its kernel runs.
 *
 * grpc-js has no connect timeout. It would wait for a dropped connection or a frozen process until TCP gives up, and
 * its socket cannot be closed from outside. So grpc-js connects only after this probe has succeeded.
 *
 * @param security the TLS options; `null` for plaintext
 * @param kind `listen` waits for the server's first bytes. `connect` succeeds when the connection is accepted. `speak`
 *   sends the preface, to find out whether a silent server requires TLS. Use the last two only without `security`.
 * @param settled is called once, unless the probe is cancelled: with `null` and the server's IP address on success, or
 *   else with the problem
 * @returns a function that cancels the probe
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
  // The timeout starts after the DNS lookup. While a name server is down, each lookup takes 5 s, so a retry would not
  // help.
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
    // An interrupted handshake counts as untrusted, which makes the next attempt wait longer: verifying the server's
    // certificates may have taken 0.1 s of CPU time.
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
  const stream = new ShortHandshake(socket, maxHandshakeBytes, exceeded);
  const secure = tls.connect({ ...security, socket: stream });
  stream.readBy(secure);
  return secure;
}
