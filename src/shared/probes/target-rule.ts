import { networkInterfaces } from 'node:os';
import { inNetworks, plainAddress } from '../base/networks.ts';
import type { Registrant, TargetVerdict } from '../model/checks/probes.ts';

/** No probe may reach these addresses, whoever registers it. A client could otherwise use a member to get at them. */
const denied = inNetworks([
  // These networks are unspecified, link-local, multicast or reserved.
  ...['0.0.0.0/8', '169.254.0.0/16', '224.0.0.0/3', '::/96', 'fe80::/10', 'ff00::/8'],
  // Some clouds have their metadata service outside the link-local range.
  ...['100.100.100.200', '168.63.129.16', '192.0.0.192'],
  ...['fd00:ec2::/32', 'fd20:ce::254', 'fd00:c1::a9fe:a9fe', 'fd00:a9fe:a9fe::1', 'fd00:42::42'],
  // NAT64 leads from these addresses to the link-local range and to the three IPv4 addresses above.
  ...['64:ff9b::a9fe:0/112', '64:ff9b::6464:64c8', '64:ff9b::a83f:8110', '64:ff9b::c000:c0'],
]);

const isLoopback = inNetworks(['127.0.0.0/8', '::1']);

/** Where a probe would go. */
export interface Destination {
  /** The host as the check or a redirect names it. */
  readonly host: string;
  /** One of the IP addresses of the host. */
  readonly address: string;
  /** The addresses of the members that listen on the target's port. An empty string stands for this machine. */
  readonly membersOnPort: readonly string[];
}

/** Decides which addresses probes may reach (docs/checks.md#targets). */
export class TargetRule {
  readonly #isAllowed: (address: string) => boolean;
  readonly #isWithinLimit: (address: string) => boolean;
  #own = { addresses: new Set<string>(), untilMs: 0 };

  /**
   * @param allowed the networks of `check-allow`
   * @param only the networks of `check-only`. An empty list sets no limit.
   */
  constructor(allowed: readonly string[], only: readonly string[] = []) {
    this.#isWithinLimit = only.length > 0 ? inNetworks(only) : () => true;
    this.#isAllowed = inNetworks(allowed);
  }

  judge({ host, address: given, membersOnPort }: Destination, registrant: Registrant): TargetVerdict {
    const address = plainAddress(given);
    const isOnLoopback = isLoopback(address);
    if (!isOnLoopback && denied(address)) {
      return { refusal: `${address} is a link-local, multicast, unspecified or cloud metadata address.` };
    }
    if (!this.#isWithinLimit(address)) {
      return {
        refusal: `${address} is outside the networks of check-only. To permit it, add it there on all members.`,
      };
    }
    const isOwn = (each: string) => each === '' || isLoopback(each) || this.#ownAddresses.has(each);
    if (membersOnPort.map(plainAddress).some((each) => each === address || (isOwn(each) && isOwn(address)))) {
      return { refusal: 'The target is a port of a member of this cluster.' };
    }
    const isVouched = address === plainAddress(registrant.address) || registrant.hosts?.includes(host);
    if (!isOnLoopback && (isVouched || this.#isAllowed(address))) return 'allowed';
    if (registrant.isLocal && isOwn(address)) return 'local';
    if (isOnLoopback) return { refusal: `${host} is the loopback of a member. Use the address of the instance.` };
    const other = registrant.hosts
      ? `${host} is not a host in the instance's interfaces`
      : 'the registration has no token';
    const problem = `${address} did not send the registration, and ${other}.`;
    return { refusal: `${problem} To permit it, add its network to check-allow on all members.` };
  }

  /** The addresses of this machine are cached for a few seconds, because each probe needs them. */
  get #ownAddresses(): ReadonlySet<string> {
    if (performance.now() >= this.#own.untilMs) {
      const all = Object.values(networkInterfaces()).flatMap((each = []) => each.map(({ address }) => address));
      this.#own = { addresses: new Set(all.map(plainAddress)), untilMs: performance.now() + 10_000 };
    }
    return this.#own.addresses;
  }
}
