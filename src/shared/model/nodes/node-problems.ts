/** What can be wrong with a node, and the words in which every report says so. */

import { nodeNameOf } from '../../replicated/nodes/nodes.ts';
import type { InstanceRecord } from '../../replicated/records.ts';
import type { NodeProblem } from '../responses/overview.ts';
import { enrolAgain } from './enrol-again.ts';
import { hasSilentAgent } from './node-records.ts';

export type { NodeProblem } from '../responses/overview.ts';

/**
 * - `heartbeats`: the agent of the node has stopped sending heartbeats.
 * - `check`: a check of the node is critical.
 * - `conflict`: the agent of another machine asks for the node's name, and is refused.
 * - `services`: the agent runs, but all of the node's services have failed, and there are several.
 * - `refused`: the members refuse a service that the agent tries to register.
 */
export const nodeProblemKinds = ['heartbeats', 'check', 'conflict', 'services', 'refused'] as const;

/** Returns whether one of the overview's `silences` stands for a silent node, so that the node needs no line of its own. */
export function isPartOfSilence(
  { kind, node }: NodeProblem,
  silences: readonly { readonly silent_nodes?: readonly string[] | undefined }[] = [],
): boolean {
  return kind === 'heartbeats' && silences.some(({ silent_nodes }) => silent_nodes?.includes(node));
}

/** Describes a problem in words that follow the name and the address of its node. */
export function nodeProblemText({ kind, check, claimed_from, refusal, services }: NodeProblem): string {
  const what = {
    heartbeats: refusal ? `its heartbeats are missing (${refusal})` : 'its agent stopped sending heartbeats',
    refused: refusal,
    check: `its check ${check} fails`,
    services: 'its agent runs, but all its services fail',
    conflict: `the agent at ${claimed_from} asks for the same name, so give one of them another node_name`,
  };
  const effect = services > 0 ? `, and ${services} ${services === 1 ? 'service' : 'services'} lost an instance` : '';
  return `${what[kind] ?? kind}${effect}`;
}

/** Returns a sentence to show after `nodeProblemText`, with its separator. It is empty if that text says enough. */
export function nodeProblemAdvice({ kind, node, refusal }: NodeProblem): string {
  if (kind === 'heartbeats' && refusal) return `. Check the token of its agent. ${enrolAgain}`;
  if (kind === 'conflict') return '. If that host is a clone of an enrolled host, also repeat "chora-manifest setup".';
  return kind === 'heartbeats' ? `. If the machine is gone, remove it with "chora-manifest nodes remove ${node}".` : '';
}

/** Returns the node of an instance if its agent is silent. Reports then name the node, and not the check `serfHealth`. */
export function silentNodeOf(record: Pick<InstanceRecord, 'metadata' | 'checks'>): string | undefined {
  return hasSilentAgent(record) ? nodeNameOf(record) : undefined;
}
