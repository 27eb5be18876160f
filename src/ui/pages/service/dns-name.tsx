import { endpointsOf } from '../../../shared/replicated/endpoints.ts';
import type { InstanceRecord } from '../../../shared/replicated/records.ts';
import { askMember } from '../../access/ask-member.ts';
import { useResponse } from '../../access/use-response.ts';
import { lookupFilter } from '../../live/environment.ts';
import { CopyButton } from '../../parts/copy.tsx';
import type { ConsulEntry } from './consul-entries.ts';
import './sections.css';

/** Like a Consul agent, a member reports its DNS port at `/v1/agent/self`. The port is -1 if it serves no DNS. */
interface Agent {
  readonly DebugConfig?: { readonly DNSPort?: number };
}

export interface AddressProps {
  readonly name: string;
  readonly instances: readonly InstanceRecord[];
  readonly consul: readonly ConsulEntry[];
}

/** A name without the label of its environment would lead to production. */
export function labelled(name: string): string {
  const { environment } = lookupFilter.value;
  return environment ? `${environment}.${name}` : name;
}

/** Shows the name of a service in DNS, if the member serves DNS and an instance has a host and a port. */
export function DnsName({ name, instances, consul }: AddressProps) {
  const hasEndpoint = consul.length > 0 || instances.some(({ interfaces }) => endpointsOf(interfaces).length > 0);
  const agent = useResponse(hasEndpoint ? 'agent' : null, () =>
    askMember<Agent>({ method: 'GET', path: '/v1/agent/self' }),
  );
  const port = agent?.DebugConfig?.DNSPort ?? -1;
  if (port <= 0) return null;
  // A service from Consul's API keeps its original name in DNS.
  const dnsName = `${labelled(consul[0]?.Service.Service ?? name)}.service.manifest`;
  return (
    <p class="dns-name">
      <span class="soft">DNS name</span> <code>{dnsName}</code> <span class="soft">at port {port} of this member</span>{' '}
      <CopyButton text={dnsName} what="the DNS name" />
    </p>
  );
}
