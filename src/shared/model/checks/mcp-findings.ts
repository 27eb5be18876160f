export interface McpTool {
  readonly name: string;
  readonly description: string;
}

/** What the probe of an `mcp` check has read from its server. The member stores it in the metadata of the instance. */
export interface McpFindings {
  /** The server's description of itself, followed by its instructions. Empty if it has neither. */
  readonly description: string;
  /** Whether the server uses the older transport HTTP+SSE instead of Streamable HTTP. */
  readonly usesSse: boolean;
  /** Absent if `tools/list` failed. The stored tools then stay as they are. */
  readonly toolList?: McpToolList | undefined;
}

export interface McpToolList {
  /** Sorted by name, so that a server that changes its order causes no write. */
  readonly tools: readonly McpTool[];
  /** How many tools the server has. `tools` has fewer if their names do not fit into a record. */
  readonly count: number;
}

/** The keys of the metadata that an `mcp` check writes. A registration does not need to repeat them. */
export const foundKeys = ['mcp_tools', 'mcp_tool_count', 'mcp_description', 'mcp_transport'] as const;

export type FoundKey = (typeof foundKeys)[number];
