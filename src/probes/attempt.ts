import { connect, isIP, type LookupFunction, type Socket } from 'node:net';
import { connect as connectTls, createSecureContext, type SecureContext } from 'node:tls';
import type { Check, CheckResult } from '../model/checks/checks.ts';
import { type Endpoint, endpointOf } from '../model/endpoints.ts';

/** To make one takes longer than a probe. */
let secureContext: SecureContext | undefined;

/** The connections of one probe. All go to the port of its target, at the addresses that were judged. */
export class Attempt {
  readonly endpoint: Endpoint;
  /** Empty until they are judged. */
  addresses: readonly string[] = [];
  /** Set once the check has passed, so that later requests cannot fail it by a timeout. */
  passed: CheckResult | undefined;
  readonly #check: Check;
  readonly #sockets: Socket[] = [];
  #hasEnded = false;

  constructor(check: Check) {
    this.#check = check;
    this.endpoint = endpointOf(check.target) as Endpoint;
  }

  /** The result if the time is over now; `null` while the name server has not responded. */
  get timedOut(): CheckResult | null {
    if (this.passed) return this.passed;
    const socket = this.#sockets.at(-1);
    const output = `No ${socket?.connecting ? 'connection' : 'response'} within ${this.#check.timeout} s`;
    return socket ? { status: 'critical', output } : null;
  }

  /** @param protocol to offer in the handshake @throws Error after the end of the probe */
  connect(isSecure: boolean, protocol = 'http/1.1'): Socket {
    if (this.#hasEnded) throw new Error('The probe has ended.');
    const { host, port } = this.endpoint;
    const options = { host, port, lookup: this.#lookup, autoSelectFamily: true };
    const { tls_server_name: name = isIP(host) === 0 ? host : '', tls_skip_verify } = this.#check;
    if (isSecure) secureContext ??= createSecureContext();
    const tls = { secureContext, servername: name, rejectUnauthorized: !tls_skip_verify, ALPNProtocols: [protocol] };
    const socket = isSecure ? connectTls({ ...options, ...tls }) : connect(options);
    this.#sockets.push(socket.on('error', () => {}));
    return socket;
  }

  readonly #lookup: LookupFunction = (_host, _options, found) => {
    const all = this.addresses.map((address) => ({ address, family: isIP(address) }));
    process.nextTick(found, null, all);
  };

  end(): void {
    this.#hasEnded = true;
    for (const socket of this.#sockets) socket.destroy();
  }
}
