import { isLoopback } from '../../shared/base/loopback.ts';
import { type Endpoint, endpointOf } from '../../shared/replicated/endpoints.ts';
import type { MemberContext } from '../context/member-context.ts';
import type { MemberReports } from './member-reports.ts';

/** The hosts and ports on which the members listen. The host is empty for this member's own ports. */
export function listMemberPorts({ settings, standing }: MemberContext, reports: MemberReports): readonly Endpoint[] {
  const { ports = [], peers, restAddress, grpcAddress } = settings;
  const peerAddresses = [...(peers?.values() ?? []), ...standing.membership.joined.map(({ address }) => address)];
  const reported = reports.others.flatMap(([, { report, machine }]) =>
    [report.restAddress, report.grpcAddress].flatMap((address) => {
      const endpoint = endpointOf(address);
      // A member that listens on all interfaces advertises `localhost` by default, so the sender's IP address is used
      // instead.
      return endpoint && isLoopback(endpoint.host) ? { ...endpoint, host: machine } : (endpoint ?? []);
    }),
  );
  const configured = [restAddress, grpcAddress, ...peerAddresses].flatMap((address) => endpointOf(address) ?? []);
  return [...ports.map((port) => ({ host: '', port })), ...configured, ...reported];
}
