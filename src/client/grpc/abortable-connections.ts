/**
 * Closing a client of grpc-js does not end a connection that is still being opened. If the address drops packets, that socket
 * keeps the process alive for two minutes. The library passes each resolved address to `net.connect`, so the resolver
 * here adds a signal to the addresses that DNS returns.
 */

import { type ChannelOptions, experimental } from '@grpc/grpc-js';
import { lookUpMember } from '../calls/member-lookups.ts';

const scheme = 'manifest-dns';
const socketsOption = 'manifest.sockets';

/** This class can destroy the latest socket to each address of one client. */
export class AbortableSockets {
  readonly #latest = new Map<string, { readonly controller: AbortController; isNew: boolean }>();

  /** Returns the target and the options for that client. */
  settingsFor(address: string): { readonly target: string; readonly options: ChannelOptions } {
    return { target: `${scheme}:${address}`, options: { [socketsOption]: this } };
  }

  /**
   * A signal keeps its sockets in memory, even closed ones, so each attempt to connect gets a new signal. One attempt
   * reads it several times at once.
   */
  signalFor(address: string): AbortSignal {
    const known = this.#latest.get(address);
    if (known?.isNew) return known.controller.signal;
    const attempt = { controller: new AbortController(), isNew: true };
    this.#latest.set(address, attempt);
    queueMicrotask(() => {
      attempt.isNew = false;
    });
    return attempt.controller.signal;
  }

  destroy(): void {
    for (const { controller } of this.#latest.values()) controller.abort();
  }
}

class SignallingResolver implements experimental.Resolver {
  readonly #dns: experimental.Resolver;

  constructor({ path }: experimental.GrpcUri, listener: experimental.ResolverListener, options: ChannelOptions) {
    const sockets: AbortableSockets = options[socketsOption];
    const withSignal = (address: experimental.SubchannelAddress) => ({
      ...address,
      get signal() {
        return sockets.signalFor(experimental.subchannelAddressToString(address));
      },
    });
    const signalling: experimental.ResolverListener = (found, ...rest) => {
      if (!found.ok) return listener(found, ...rest);
      const value = found.value.map(({ addresses }) => ({ addresses: addresses.map(withSignal) }));
      return listener({ ...found, value }, ...rest);
    };
    this.#dns = experimental.createResolver({ scheme: 'dns', path }, signalling, options);
    // The library has no option for the lookup, so its method is wrapped.
    const look = Reflect.get(this.#dns, 'lookup')?.bind(this.#dns);
    Object.assign(this.#dns, { lookup: (host: string) => lookUpMember(host, path, () => look(host)) });
  }

  static getDefaultAuthority({ path }: experimental.GrpcUri): string {
    return path;
  }

  updateResolution(): void {
    this.#dns.updateResolution();
  }

  destroy(): void {
    this.#dns.destroy();
  }
}

experimental.registerResolver(scheme, SignallingResolver);
