import type { RegistryError } from '../../../shared/replicated/errors.ts';
import type { Call } from '../call.ts';

/** How MCP reads the registry: through the call of a request in a member, and through a client in `chora-manifest mcp`. */
export interface McpReader extends Pick<Call, 'run' | 'signal' | 'client'> {
  /** Returns the error that the agent may see, without internal details. */
  explain(thrown: unknown): RegistryError;
  /** Whether the token may read only some services. It is false if no member can say. */
  isLimited(): Promise<boolean>;
}
