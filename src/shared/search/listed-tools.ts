import type { McpTool } from '../model/checks/mcp-findings.ts';
import type { Metadata } from '../replicated/records.ts';

/** How many tools a service has, including those that did not fit into `metadata.mcp_tools`. */
export function toolCountIn(metadata: Metadata): number {
  const { mcp_tool_count: count } = metadata;
  return Math.max(toolsIn(metadata).length, Number.isSafeInteger(count) ? (count as number) : 0);
}

/**
 * Returns the tools that a service lists itself, and the tools that an `mcp` check has found. Metadata is free JSON, so an
 * entry that is neither a name nor an object with a name is skipped.
 */
export function toolsIn({ tools, mcp_tools }: Metadata): McpTool[] {
  const byName = new Map<string, string>();
  for (const tool of [tools, mcp_tools].flat()) {
    const { name, description } = typeof tool === 'string' ? { name: tool, description: '' } : Object(tool);
    if (typeof name !== 'string' || byName.get(name)) continue;
    byName.set(name, typeof description === 'string' ? description : '');
  }
  return [...byName].map(([name, description]) => ({ name, description }));
}
