import { type ClientHttp2Session, type ClientHttp2Stream, connect, type OutgoingHttpHeaders } from 'node:http2';
import { errorText } from '../../../shared/base/text/error-text.ts';
import { clientTlsOptions } from '../../../shared/base/trust.ts';

/**
 * A member counts as frozen after this many pings without a response. Pings are counted instead of time, so that a
 * pause of the gateway itself does not end the connection.
 */
const maxSilentPings = 4;

/**
 * A connection carries at most this many streams in its whole life. That is below the member's limits for open and for
 * cancelled streams, so that no client can make the member close the connection that it shares with others.
 */
const maxStreams = 2_000;

/** One HTTP/2 connection from the gateway to a member. The connection closes itself if the member stops responding. */
export class MemberSession {
  /** Resolves when the member has responded for the first time, or when the connection has closed. */
  readonly settled: Promise<void>;
  /** Resolves with the reason when the connection has closed. */
  readonly closed: Promise<string>;
  readonly #session: ClientHttp2Session;
  #silentPings = 0;
  #streams = 0;
  #openStreams = 0;
  #isRetired = false;

  /** @param ca the certificates to trust, or `undefined` for a connection without TLS */
  constructor(address: string, ca: string | undefined, pingEveryMs: number) {
    const session =
      ca === undefined ? connect(`http://${address}`) : connect(`https://${address}`, clientTlsOptions(ca));
    this.#session = session;
    const timer = setInterval(() => this.#ping(), pingEveryMs).unref();
    this.closed = new Promise<string>((resolve) => {
      session.on('error', (error) => resolve(errorText(error)));
      session.once('close', () => resolve('the connection was closed'));
    }).finally(() => clearInterval(timer));
    this.settled = new Promise((resolve) => {
      session.once('remoteSettings', () => resolve());
      void this.closed.then(() => resolve());
    });
  }

  /** Whether the connection has failed, or the member has announced that it stops. */
  get isLost(): boolean {
    return this.#session.closed || this.#session.destroyed;
  }

  get takesStreams(): boolean {
    return !this.isLost && !this.#isRetired;
  }

  /** Opens a stream. The caller must check `takesStreams` first, and must destroy the stream. */
  request(headers: OutgoingHttpHeaders): ClientHttp2Stream {
    const stream = this.#session.request(headers);
    this.#openStreams++;
    if (++this.#streams >= maxStreams) this.#isRetired = true;
    stream.once('close', () => {
      // The connection is not closed earlier, because Node.js sends no pings on a connection that is closing.
      if (--this.#openStreams === 0 && this.#isRetired) this.close();
    });
    return stream;
  }

  /** Notes that data has arrived. On a slow network, the response to a ping can wait behind much data. */
  receivedData(): void {
    this.#silentPings = 0;
  }

  close(): void {
    this.#session.destroy();
  }

  #ping(): void {
    if (this.#silentPings++ >= maxSilentPings) this.#session.destroy(new Error('the member does not respond'));
    if (this.isLost) return;
    this.#session.ping((error) => {
      if (!error) this.receivedData();
    });
  }
}
