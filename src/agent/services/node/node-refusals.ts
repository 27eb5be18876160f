import { agentService } from '../../../shared/replicated/nodes/nodes.ts';
import { RefusalError } from '../member-calls.ts';

/** Adds the fix to a member's refusal of the node's own instance. Returns `null` if a retry alone can succeed. */
export function lastingRefusalOfNode(error: unknown): RefusalError | null {
  if (!(error instanceof RefusalError)) return null;
  const { status, message } = error;
  if (status === 501) {
    const fix = 'Check that MANIFEST_URL names members and no gateway.';
    return new RefusalError(status, `The members do not serve host agents. ${fix} The response was: ${message}`);
  }
  if (!error.isOfToken) return error.isLasting ? error : null;
  const fix = `Give the agent a token that may write the service "${agentService}", or the token of this node.`;
  return new RefusalError(status, `The members refuse to register the node. ${fix} The response was: ${message}`);
}
