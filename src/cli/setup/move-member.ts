import { isIP } from 'node:net';
import { parseAddress } from '../../consensus/transport/address.ts';
import { isEveryInterface } from '../../server/config/addresses.ts';
import type { MemberOptions } from '../../server/config/options.ts';
import { renderPeers } from '../../server/config/peers.ts';
import { addressesOf } from '../../shared/base/own-address.ts';
import { withoutBrackets } from '../../shared/base/text/brackets.ts';
import { endpointText } from '../../shared/replicated/endpoints.ts';
import { givenFlags, memberOptionsFrom } from '../options/member-flags.ts';
import type { JoinFlags } from '../serve/invited-member.ts';
import { checkPorts, portsOf } from '../serve/ports.ts';
import type { CommandIo } from '../terminal/command-io.ts';
import type { InstalledMember } from './installed-member.ts';

/**
 * If the flags give a member another address, stops it and stores that address. At its next start, the member tells
 * the others.
 * @throws CommandError if the address is not available, or if the flags change any other option
 */
export async function moveMember(member: InstalledMember, flags: JoinFlags, io: CommandIo): Promise<void> {
  const { config, service, stored, options: before } = member;
  const { host, peerHost, peerPort, peerAddress, restAddress, grpcAddress, ...others } = flags;
  member.store(others, true);
  const asked = { ...followersOf(stored, knownHostOf(before), String(host ?? before.host)), ...flags };
  const after = memberOptionsFrom({ ...asked, config });
  const wanted = { ...givenFlags(asked), ...peerOptions(before, after, peerAddress, 'peers' in stored) };
  const changes = Object.entries(wanted).filter(
    ([name, value]) => !(name in givenFlags(others)) && String(stored[name]) !== value,
  );
  if (changes.length === 0) return;
  memberOptionsFrom({ ...asked, config, ...(wanted.peers && { peers: wanted.peers }) });
  await checkNewPorts(before, after);
  io.writeError(
    `Moving ${after.nodeId} to ${after.restAddress}. Give this address to your clients and your monitoring.\n`,
  );
  // The member stops first, so that a repetition after a failure never finds it running with the old options.
  if (service.isManaged) service.systemctl('stop');
  else io.writeError('If the member still runs at its old address, stop it.\n');
  member.write({ ...stored, ...Object.fromEntries(changes) });
}

/** A member that listens on all interfaces is known by the IP address that it advertises, if it advertises one. */
function knownHostOf({ host, restAddress }: MemberOptions): string {
  const advertised = withoutBrackets(new URL(restAddress).hostname);
  return isEveryInterface(host) && isIP(advertised) ? advertised : host;
}

/** Returns new values for the stored options that repeat the old host. */
function followersOf(stored: Readonly<Record<string, unknown>>, old: string, host: string): Record<string, string> {
  if (isEveryInterface(host)) return {};
  const [from = '', to = ''] = [old, host].map((each) => endpointText({ host: each, port: 0 }).slice(0, -1));
  const followers: Record<string, string> = stored['peer-host'] === old ? { peerHost: host } : {};
  for (const protocol of ['rest', 'grpc']) {
    const address = String(stored[`${protocol}-address`]);
    if (`//${address}`.includes(`//${from}`)) followers[`${protocol}Address`] = address.replace(from, to);
  }
  return followers;
}

/** The member's entry in `peers` follows its listener, unless that entry is a host name or an address of a NAT. */
function peerOptions(
  before: MemberOptions,
  after: MemberOptions,
  given: string | undefined,
  hasPeers: boolean,
): { peers?: string; join?: string } {
  const { nodeId, peers, joins } = before;
  const old = peers.get(nodeId) ?? '';
  const { host, port } = parseAddress(old);
  const [from, to = host] = [before, after].map((each) =>
    isEveryInterface(each.peerHost) ? knownHostOf(each) : each.peerHost,
  );
  const follows = (host === from || !hasPeers) && to !== from && !isEveryInterface(to);
  const address =
    given ?? endpointText({ host: follows ? to : host, port: port === before.peerPort ? after.peerPort : port });
  if (address === after.peers.get(nodeId)) return {};
  return {
    peers: renderPeers(new Map([...peers, [nodeId, address]])),
    ...(peers.size > 1 && !joins && { join: 'true' }),
  };
}

/** The member may still run. For a port that it may hold itself, only the address is tested. @throws CommandError */
async function checkNewPorts(before: MemberOptions, after: MemberOptions): Promise<void> {
  const ports = portsOf(after).map(async (next) => {
    const held = portsOf(before).find(({ port }) => port === next.port);
    if (!held) return next;
    const hosts = [held.host ?? before.host, next.host ?? after.host];
    const [old, wanted] = await Promise.all(hosts.map(async (host) => (await addressesOf(host))[0]));
    return old === wanted || hosts.some(isEveryInterface) ? { ...next, port: 0, hasUdp: false } : next;
  });
  await checkPorts(await Promise.all(ports), after.host);
}
