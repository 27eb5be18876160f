import type { Finding } from '../../model/advice/findings.ts';
import { finding } from '../../model/advice/sentences.ts';
import type { ConsulService } from '../../model/compat.ts';
import { endpointText } from '../../model/endpoints.ts';
import type { RegistryEvent } from '../../model/machine.ts';

/** A replacement counts for this long. */
const countedMs = 600_000;

/** One return to an earlier endpoint causes no warning, because the rollback of a deployment explains it. */
const usualReturns = 1;

const maxIds = 1_000;
const maxReplacementsPerId = 64;
const maxFindings = 3;

interface Replacement {
  readonly atMs: number;
  /** The endpoint that was replaced. */
  readonly from: string;
  readonly to: string;
}

interface Replaced extends Pick<ConsulService, 'agent' | 'id'> {
  readonly replacements: readonly Replacement[];
}

/**
 * Detects replicas that share an id of Consul's API, usually because a proxy hides their addresses. Their registrations
 * keep returning to an endpoint that was replaced shortly before, while an instance that restarts moves on to new
 * endpoints or stays at its own. The detector reads the applied log, so the replicas may use different members.
 * It misses replicas that register only once, and replicas that all register the same endpoint.
 */
export class ReplacementDetector {
  /** The id with the most recent replacement comes last. */
  readonly #byInstance = new Map<string, Replaced>();

  applied({ type, instance: { registration }, previous, atMs }: RegistryEvent): void {
    const now = registration.compat?.consul;
    // Sources and `catalog/register` name the node themselves, so their ids do not depend on a client's address.
    if (!now || registration.source !== undefined || now.others.Node !== undefined) return;
    // The id of the instance is derived from the agent and from Consul's id, and stays when the service is renamed.
    const key = registration.id;
    if (type === 'deregistered' || type === 'expired') this.#byInstance.delete(key);
    const before = previous?.registration.compat?.consul;
    if (!before || (before.address === now.address && before.port === now.port)) return;
    const earlier = this.#byInstance.get(key)?.replacements.slice(1 - maxReplacementsPerId) ?? [];
    const replacements = [...earlier, { atMs, from: endpointOf(before), to: endpointOf(now) }];
    this.#byInstance.delete(key);
    this.#byInstance.set(key, { agent: now.agent, id: now.id, replacements });
    const [oldest = ''] = this.#byInstance.keys();
    if (this.#byInstance.size > maxIds) this.#byInstance.delete(oldest);
  }

  /** Returns a finding for each of the first few ids whose registrations keep replacing each other. */
  findingsAt(wallMs: number): readonly Finding[] {
    const findings: Finding[] = [];
    for (const { agent, id, replacements } of this.#byInstance.values()) {
      const returns = returnsIn(replacements.filter(({ atMs }) => wallMs - atMs <= countedMs));
      const last = returns.at(-1);
      if (!last || returns.length <= usualReturns) continue;
      const endpoints = [last.from, last.to].sort();
      findings.push(
        agent === ''
          ? finding('consul-id-reused', [], id, endpoints)
          : finding('consul-id-shared', [], id, endpoints, agent),
      );
      if (findings.length === maxFindings) break;
    }
    return findings;
  }
}

/** Returns the replacements that brought back an endpoint which an earlier one had replaced. */
function returnsIn(replacements: readonly Replacement[]): readonly Replacement[] {
  const replaced = new Set<string>();
  return replacements.filter(({ from, to }) => replaced.add(from).has(to));
}

function endpointOf({ address, port }: ConsulService): string {
  return endpointText({ host: address.replace(/^\[(.*)\]$/, '$1'), port });
}
