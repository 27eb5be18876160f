import { withoutBrackets } from '../../shared/base/text/brackets.ts';
import type { Finding } from '../../shared/model/advice/findings.ts';
import { finding } from '../../shared/model/advice/sentences.ts';
import { hashOfText } from '../../shared/replicated/collections/hashes.ts';
import type { ConsulService } from '../../shared/replicated/consul/compat.ts';
import { endpointText } from '../../shared/replicated/endpoints.ts';
import type { RegistryEvent } from '../../shared/replicated/machine.ts';

/** A replacement counts for this long. */
const countedMs = 600_000;

/** One return to an earlier endpoint causes no warning, because the rollback of a deployment explains it. */
const usualReturns = 1;

const maxIds = 1_000;
const maxReplacementsPerId = 64;
const maxFindings = 3;

/** A longer address is no host name (RFC 1035, section 2.3.4), although Consul's API accepts it. */
const maxAddressCharacters = 253;

/** The endpoints are hashed, because their texts would take most of the detector's memory. */
interface Replacement {
  readonly atMs: number;
  /** The endpoint that was replaced. */
  readonly from: number;
  readonly to: number;
}

interface Replaced extends Pick<ConsulService, 'agent' | 'id'> {
  readonly replacements: readonly Replacement[];
  /** The two endpoints of the latest return to an earlier endpoint. */
  readonly endpoints: readonly string[];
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
    if (Math.max(before.address.length, now.address.length) > maxAddressCharacters) return;
    const known = this.#byInstance.get(key);
    const earlier = known?.replacements.slice(1 - maxReplacementsPerId) ?? [];
    const [from, to] = [endpointOf(before), endpointOf(now)];
    const replacement = { atMs, from: hashOfText(from), to: hashOfText(to) };
    const isReturn = earlier.some((each) => each.from === replacement.to);
    const endpoints = isReturn ? [from, to].sort() : (known?.endpoints ?? []);
    this.#byInstance.delete(key);
    this.#byInstance.set(key, { agent: now.agent, id: now.id, replacements: [...earlier, replacement], endpoints });
    const [oldest = ''] = this.#byInstance.keys();
    if (this.#byInstance.size > maxIds) this.#byInstance.delete(oldest);
  }

  /** Returns a finding for each of the first few ids whose registrations keep replacing each other. */
  findingsAt(wallMs: number): readonly Finding[] {
    const findings: Finding[] = [];
    for (const { agent, id, replacements, endpoints } of this.#byInstance.values()) {
      const returns = returnsIn(replacements.filter(({ atMs }) => wallMs - atMs <= countedMs));
      if (returns.length <= usualReturns) continue;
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
  const replaced = new Set<number>();
  return replacements.filter(({ from, to }) => replaced.add(from).has(to));
}

function endpointOf({ address, port }: ConsulService): string {
  return endpointText({ host: withoutBrackets(address), port });
}
