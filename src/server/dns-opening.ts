import type { Member } from '../member/member.ts';
import { errorText } from '../shared/base/text/error-text.ts';
import type { DnsServer } from './api/dns/server.ts';

const checkEveryMs = 20;

/**
 * Opens the DNS port as soon as a starting member can answer. Many resolvers give up after SERVFAIL, whereas all of them ask
 * the next member if a port is closed.
 */
export class DnsOpening {
  /** Resolves if the port cannot be opened. */
  readonly failed: Promise<Error>;
  readonly #timer: NodeJS.Timeout;

  constructor(member: Member, dns: DnsServer) {
    const failure = Promise.withResolvers<Error>();
    this.failed = failure.promise;
    const open = (): Promise<void> => {
      this.stop();
      return dns.open().catch((error: unknown) => {
        const fix = 'Stop the process that uses it, or choose another port with --dns-port';
        failure.resolve(new Error(`cannot open the DNS port (${errorText(error)}). ${fix}`));
      });
    };
    this.#timer = setInterval(() => member.servesStaleReads && open(), checkEveryMs);
    // A rollout stops the next member as soon as this one is ready.
    member.cluster.beforeReady = open;
  }

  stop(): void {
    clearInterval(this.#timer);
  }
}
