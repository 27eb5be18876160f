import { type Facilities, sleep } from '../client/calls/facilities.ts';
import type { AgentLog } from './agent-log.ts';
import type { MemberLink } from './member-link.ts';
import { ClusterFacts } from './services/cluster-facts.ts';
import { MemberCalls } from './services/member-calls.ts';

const retryMs = 10_000;

/** Waits until a member responds, and logs a warning if its datacenter is not the one in the agent's files. */
export async function warnOfOtherDatacenter(
  configured: string,
  { link, facilities, log }: { readonly link: MemberLink; readonly facilities: Facilities; readonly log: AgentLog },
  signal: AbortSignal,
): Promise<void> {
  const cluster = new ClusterFacts(new MemberCalls(link, facilities), facilities);
  while (!signal.aborted && cluster.datacenter === null) {
    await cluster.refresh();
    if (cluster.datacenter === null) await sleep(facilities, retryMs, signal);
  }
  if (signal.aborted || cluster.datacenter?.toLowerCase() === configured) return;
  log.warn(
    { configured, datacenter: cluster.datacenter },
    `the members are in the datacenter "${cluster.datacenter}", so lookups that name "${configured}" do not find this host's services. Correct datacenter in the agent's files, or --datacenter of the members`,
  );
}
