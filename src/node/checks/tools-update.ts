import type { McpTool } from '../../model/checks/checks.ts';
import { maxBytesWithTools, toolsWithin } from '../../model/checks/mcp-tools.ts';
import type { Instance } from '../../model/machine.ts';
import type { InstanceUpdate } from '../../model/records.ts';
import { written } from '../../model/stored/logged-registration.ts';

/** Stores as much of the tools as fits into the record. @returns `null` if it would change nothing */
export function toolsUpdate({ registration, leaseId }: Instance, found: readonly McpTool[]): InstanceUpdate | null {
  const { name, id, metadata } = registration;
  const withoutTools = written({ ...registration, metadata: { ...metadata, mcp_tools: [] } });
  const tools = toolsWithin(found, maxBytesWithTools - Buffer.byteLength(withoutTools));
  if (JSON.stringify(tools) === JSON.stringify(metadata.mcp_tools ?? [])) return null;
  return { name, id, lease_id: leaseId, metadata: { mcp_tools: tools.length > 0 ? tools : null } };
}
