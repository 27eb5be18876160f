import { lookup } from 'node:dns/promises';
import { readFile } from 'node:fs/promises';
import { isIP } from 'node:net';
import { hostname } from 'node:os';
import { isLoopback } from '../base/loopback.ts';

/** The part of the operating system that resolves names. Tests replace it. */
export interface Resolver {
  /** Rejects with an error that has the `code` of `dns.lookup`. */
  addressesOf(name: string): Promise<readonly string[]>;
  /** Returns the names that this machine resolves without a name server, in lower case. */
  localNames(): Promise<readonly string[]>;
}

const systemResolver: Resolver = {
  addressesOf: async (name) => (await lookup(name, { all: true })).map(({ address }) => address),
  async localNames() {
    const hostsFile = await readFile('/etc/hosts', 'utf8').catch(() => '');
    return `${hostname()} ${hostsFile.replace(/#.*/g, '')}`.toLowerCase().split(/\s+/);
  },
};

/** How many names that resolved recently are kept for testing the name server. */
const maxControlNames = 8;

/** One failed lookup can be a lost packet, so a name counts as broken only after this many in a row. */
const failuresOfBrokenName = 2;

/** Names of deregistered instances would otherwise stay in memory for ever. */
const maxFailingNames = 20_000;

export class LookupError extends Error {
  readonly host: string;
  readonly code: string;

  constructor(host: string, code: string) {
    super(`The lookup of ${host} failed with ${code}`);
    this.host = host;
    this.code = code;
  }
}

/**
 * Resolves the names of targets, and tells a broken name from a broken name server.
 *
 * A name that does not exist should give `ENOTFOUND`. But the name server of a container network often forwards the name of a
 * removed container to a server that refuses it, and the lookup then fails just as in an outage. So after such a failure, this
 * class looks up a control name: another name that resolved recently. If the control name still resolves, the name server works.
 */
export class NameLookups {
  /** The hosts of the members serve as control names too, because a member may probe no other name. */
  memberHosts: readonly string[] = [];
  readonly #resolver: Resolver;
  /** Probes of the same name share one lookup, because each lookup blocks a thread. */
  readonly #inProgress = new Map<string, Promise<readonly string[]>>();
  /** The name that resolved last is at the end. */
  readonly #controlNames = new Set<string>();
  /** How many lookups of each name failed in a row while the name server worked. */
  readonly #failures = new Map<string, number>();
  #serverTest: Promise<boolean> | undefined;

  constructor(resolver = systemResolver) {
    this.#resolver = resolver;
  }

  /** @throws LookupError */
  async addressesOf(host: string): Promise<readonly string[]> {
    if (isIP(host) !== 0) return [host];
    // RFC 6761, section 6.3, reserves these names for loopback.
    if (host.endsWith('localhost') && isLoopback(host)) return ['127.0.0.1', '::1'];
    const looking = this.#inProgress.get(host) ?? this.#lookUp(host).finally(() => this.#inProgress.delete(host));
    this.#inProgress.set(host, looking);
    return looking;
  }

  /** Returns whether the latest lookups of this name failed although other names resolved. */
  isBroken(host: string): boolean {
    return (this.#failures.get(host) ?? 0) >= failuresOfBrokenName;
  }

  async #lookUp(name: string): Promise<readonly string[]> {
    try {
      const addresses = await this.#resolver.addressesOf(name);
      this.#failures.delete(name);
      this.#keepAsControl(name);
      return addresses;
    } catch (error) {
      const { code = 'an error' } = error as NodeJS.ErrnoException;
      // A name stays a control name through an outage of the name server, so that it can show the end of the outage.
      const isNameAtFault = code === 'ENOTFOUND' || (await this.#doesServerWork());
      if (isNameAtFault) this.#controlNames.delete(name);
      if (isNameAtFault && code !== 'ENOTFOUND') this.#countFailure(name);
      else this.#failures.delete(name);
      throw new LookupError(name, code);
    }
  }

  #keepAsControl(name: string): void {
    this.#controlNames.delete(name);
    this.#controlNames.add(name);
    const [oldest = ''] = this.#controlNames;
    if (this.#controlNames.size > maxControlNames) this.#controlNames.delete(oldest);
  }

  #countFailure(name: string): void {
    if (this.#failures.size >= maxFailingNames && !this.#failures.has(name)) this.#failures.clear();
    this.#failures.set(name, (this.#failures.get(name) ?? 0) + 1);
  }

  /** All names fail at once in an outage, so they share one test. */
  #doesServerWork(): Promise<boolean> {
    this.#serverTest ??= this.#resolveControlName().finally(() => {
      this.#serverTest = undefined;
    });
    return this.#serverTest;
  }

  async #resolveControlName(): Promise<boolean> {
    const memberNames = this.memberHosts.filter((host) => host !== '' && isIP(host) === 0 && !isLoopback(host));
    const candidates = new Set([...this.#controlNames, ...memberNames]);
    if (candidates.size === 0) return false;
    const local = await this.#resolver.localNames();
    const names = [...candidates].filter((name) => !local.includes(name.toLowerCase()));
    return Promise.any(names.map((name) => this.#resolver.addressesOf(name))).then(
      () => true,
      () => false,
    );
  }
}
