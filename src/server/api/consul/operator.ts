/** Shows the members of the cluster as the servers in Consul's reads below `operator/`. */

import { consulVersion } from '../../../shared/consul/agent-api.ts';
import { keepsUp } from '../../../shared/model/advice/commit-ability.ts';
import type { ClusterStatus, ListedMember, MemberStatus } from '../../../shared/model/service.ts';
import { endpointOf, endpointText } from '../../../shared/replicated/endpoints.ts';

export interface AutopilotHealth {
  readonly Healthy: boolean;
  readonly FailureTolerance: number;
  readonly Servers: readonly object[];
}

/** Returns the address by which Consul's API names a member, or an empty text if the address is unknown. */
export function addressOf(member: ListedMember | undefined): string {
  const endpoint = endpointOf(member?.rest_address ?? '');
  return endpoint ? endpointText(endpoint) : '';
}

function serverOf(member: MemberStatus, leader: string | null): object {
  return { ID: member.id, Address: addressOf(member), Leader: member.id === leader, Voter: member.voter };
}

export function raftConfigurationOf({ members, leader }: ClusterStatus): object {
  const Servers = members.map((member) => ({
    ...serverOf(member, leader),
    Node: member.id,
    ProtocolVersion: '3',
    LastIndex: member.commit_index,
  }));
  // The status does not say at which entry the membership has changed last.
  return { Servers, Index: 0 };
}

/** This is the zero time of Go. Members do not record when the health of a server has last changed. */
const unknownTime = '0001-01-01T00:00:00Z';

/** The cluster is healthy only if all of its servers are, as in Consul. */
export function autopilotHealthOf({ members, leader, failures_tolerated }: ClusterStatus): AutopilotHealth {
  const Servers = members.map((member) => ({
    ...serverOf(member, leader),
    Name: member.id,
    SerfStatus: member.reachable ? 'alive' : 'failed',
    Version: consulVersion,
    LastContact: `${Math.round(member.last_contact_ms ?? 0)}ms`,
    LastTerm: member.term,
    LastIndex: member.commit_index,
    Healthy: leader !== null && keepsUp(member),
    StableSince: unknownTime,
  }));
  const Healthy = leader !== null && Servers.every((server) => server.Healthy);
  return { Healthy, FailureTolerance: failures_tolerated, Servers };
}
