import { connect, isIP, type LookupFunction, type Socket } from 'node:net';
import { connect as connectTls, createSecureContext, type SecureContext } from 'node:tls';
import { clientTlsOptions } from '../base/trust.ts';
import { type Check, type CheckResult, silenceOutputs } from '../replicated/checks/checks.ts';
import { type Endpoint, endpointOf, endpointText } from '../replicated/endpoints.ts';
import { type Redirect, withRedirect } from './redirects.ts';
import { trustedAuthorities } from './trusted-authorities.ts';

/** All probes share one context, because creating it takes longer than a probe. */
let secureContext: SecureContext | undefined;

/** Returns the addresses of an endpoint that the target rule allows, or the reason why it allows none. */
export type AddressFinder = (endpoint: Endpoint) => Promise<readonly string[] | { readonly refusal: string }>;

/** Ends a probe early. The result is `null` if the probe must be repeated later. */
export class ProbeEnd extends Error {
  readonly result: CheckResult | null;

  constructor(result: CheckResult | null) {
    super(result?.output ?? 'The probe has no result.');
    this.result = result;
  }
}

/** Opens the connections of one probe. It connects only to addresses that the target rule has allowed during this probe. */
export class Attempt {
  readonly check: Check;
  /** The host and port of the check's target. */
  readonly endpoint: Endpoint;
  /** A probe sets this as soon as the check has passed, so that a timeout of its later requests cannot fail the check. */
  passed: CheckResult | undefined;
  /** The host whose addresses the probe is waiting for, if any. */
  pendingHost: string | undefined;
  /** The redirect that the latest request has followed, if any. */
  redirect: Redirect | undefined;
  readonly #findAddresses: AddressFinder;
  /** The allowed addresses, by `host:port`. */
  readonly #addresses = new Map<string, readonly string[]>();
  readonly #sockets: Socket[] = [];
  /** These errors come from connections that Node.js gave up before each address had a result. */
  readonly #inconclusiveErrors = new Set<unknown>();
  #hasEnded = false;

  constructor(check: Check, findAddresses: AddressFinder) {
    this.check = check;
    this.endpoint = endpointOf(check.target) as Endpoint;
    this.#findAddresses = findAddresses;
  }

  /** The result of a probe whose time ends while it waits for the target. */
  get timedOut(): CheckResult {
    const problem = this.#sockets.at(-1)?.connecting ? silenceOutputs.connect_timeout : 'No response within';
    const output = `${problem} ${this.check.timeout} s`;
    return withRedirect({ status: 'critical', output }, this.redirect, this.check);
  }

  /**
   * Resolves an endpoint and applies the target rule, which `connect` requires.
   * @returns why the endpoint is not allowed, or `null` if it is
   */
  async admit(endpoint: Endpoint): Promise<string | null> {
    if (this.#addresses.has(endpointText(endpoint))) return null;
    this.pendingHost = endpoint.host;
    const found = await this.#findAddresses(endpoint).finally(() => {
      this.pendingHost = undefined;
    });
    if ('refusal' in found) return found.refusal;
    this.#addresses.set(endpointText(endpoint), found);
    return null;
  }

  /**
   * @param protocol the application protocol to offer in the TLS handshake
   * @throws Error after the end of the probe, or for an endpoint that was not admitted
   */
  connect(isSecure: boolean, protocol = 'http/1.1', endpoint = this.endpoint): Socket {
    if (this.#hasEnded) throw new Error('The probe has ended.');
    const addresses = this.#addresses.get(endpointText(endpoint));
    if (!addresses) throw new Error(`The target rule has not allowed ${endpointText(endpoint)}.`);
    // A second lookup could return other addresses than those that the rule has allowed.
    const lookup: LookupFunction = (_host, _options, found) => {
      const all = addresses.map((address) => ({ address, family: isIP(address) }));
      process.nextTick(found, null, all);
    };
    const options = { host: endpoint.host, port: endpoint.port, lookup, autoSelectFamily: true };
    const socket = isSecure ? connectTls({ ...options, ...this.#tlsOptions(endpoint, protocol) }) : connect(options);
    this.#sockets.push(socket.on('error', (error) => this.#keepAbandoned(error, endpoint, addresses)));
    return socket;
  }

  /**
   * Runs the requests of a probe, and repeats them if a connection failed without a result for each of its addresses. Node.js
   * abandons an address after a fraction of a second and tries the next one, even if only a pause of this process or a lost packet
   * was the cause. A target that listens on just one of its addresses must not fail its check for that.
   */
  async run<Result>(requests: () => Promise<Result>): Promise<Result> {
    try {
      return await requests();
    } catch (error) {
      if (!this.#inconclusiveErrors.has(error)) throw error;
      return this.run(requests);
    }
  }

  /** Leaves only the abandoned addresses for the next connection. Node.js never abandons the last one, so each list is shorter. */
  #keepAbandoned(error: Error, endpoint: Endpoint, addresses: readonly string[]): void {
    if (!(error instanceof AggregateError)) return;
    const timeouts = error.errors.slice(0, -1).filter(({ code }) => code === 'ETIMEDOUT');
    const abandoned = addresses.filter((address) => timeouts.some((timeout) => timeout.address === address));
    if (abandoned.length === 0) return;
    this.#addresses.set(endpointText(endpoint), abandoned);
    this.#inconclusiveErrors.add(error);
  }

  #tlsOptions({ host }: Endpoint, protocol: string) {
    secureContext ??= createSecureContext(clientTlsOptions(trustedAuthorities()));
    // After a redirect to another host, the certificate must be valid for that host.
    const configuredName = host === this.endpoint.host ? this.check.tls_server_name : undefined;
    const named = clientTlsOptions(undefined, configuredName ?? host);
    return { ...named, secureContext, rejectUnauthorized: !this.check.tls_skip_verify, ALPNProtocols: [protocol] };
  }

  end(): void {
    this.#hasEnded = true;
    for (const socket of this.#sockets) socket.destroy();
  }
}
