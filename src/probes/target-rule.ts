import { networkInterfaces } from 'node:os';
import { inNetworks, plainAddress } from '../base/networks.ts';
import type { Registrant, Verdict } from '../model/checks/probes.ts';

/** A member can reach more than the client that registers a check. These are for no client. */
const denied = inNetworks([
  // Unspecified, link-local, multicast and reserved.
  ...['0.0.0.0/8', '169.254.0.0/16', '224.0.0.0/3', '::/96', 'fe80::/10', 'ff00::/8'],
  // The metadata services of clouds that are not link-local, and link-local addresses through NAT64.
  ...['100.100.100.200', '168.63.129.16', '192.0.0.192', 'fd00:ec2::/32', 'fd20:ce::254', '64:ff9b::a9fe:0/112'],
]);

const isLoopback = inNetworks(['127.0.0.0/8', '::1']);

/** Where a probe would go. */
export interface Destination {
  /** As the check names it. */
  readonly host: string;
  /** One that the host has. */
  readonly address: string;
  /** Addresses of the members that use the port of the target. Empty for this machine. */
  readonly membersOnPort: readonly string[];
}

/** Decides which addresses probes may reach (docs/checks.md#targets). */
export class TargetRule {
  readonly #isAllowed: (address: string) => boolean;
  #own = { addresses: new Set<string>(), untilMs: 0 };

  /** @param allowed the networks of `check-allow` */
  constructor(allowed: readonly string[]) {
    this.#isAllowed = inNetworks(allowed);
  }

  judge({ host, address: given, membersOnPort }: Destination, registrant: Registrant): Verdict {
    const address = plainAddress(given);
    const isOnLoopback = isLoopback(address);
    if (!isOnLoopback && denied(address)) {
      return { refusal: `${address} is a link-local, multicast, unspecified or cloud metadata address.` };
    }
    const isOwn = (each: string) => each === '' || isLoopback(each) || this.#ownAddresses.has(each);
    if (membersOnPort.map(plainAddress).some((each) => each === address || (isOwn(each) && isOwn(address)))) {
      return { refusal: 'It is a port of a member of this cluster.' };
    }
    const isVouched = address === plainAddress(registrant.address) || registrant.hosts?.includes(host);
    if (!isOnLoopback && (isVouched || this.#isAllowed(address))) return 'allowed';
    if (registrant.isLocal && isOwn(address)) return 'local';
    if (isOnLoopback) return { refusal: `${host} is the loopback of a member. Use the address of the instance.` };
    const other = registrant.hosts ? 'is no host of its interfaces' : 'the registration has no token';
    const problem = `${address} did not send the registration, and ${other}.`;
    return { refusal: `${problem} To permit it, add its network to check-allow on all members.` };
  }

  get #ownAddresses(): ReadonlySet<string> {
    if (performance.now() >= this.#own.untilMs) {
      const all = Object.values(networkInterfaces()).flatMap((each = []) => each.map(({ address }) => address));
      this.#own = { addresses: new Set(all.map(plainAddress)), untilMs: performance.now() + 10_000 };
    }
    return this.#own.addresses;
  }
}
