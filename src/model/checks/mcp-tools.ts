import type { Check, McpTool } from './checks.ts';

/** Of `metadata.mcp_tools` and the rest of the record together. 2 KiB stay free for the instance's own updates. */
export const maxBytesWithTools = 8 * 1024;

const descriptionLengths = [300, 150, 80, 40];

/** Of the check that fills in the tools; -1 without one. Several checks would overwrite each other's lists. */
export function positionOfMcp(checks: readonly Check[] = []): number {
  return checks.findIndex(({ type }) => type === 'mcp');
}

/** Shortens the descriptions until the list has at most `maxBytes` as JSON, and then omits the last tools. */
export function toolsWithin(tools: readonly McpTool[], maxBytes: number): readonly McpTool[] {
  let fitting: McpTool[] = [];
  for (const length of descriptionLengths) {
    let bytes = 1;
    fitting = [];
    for (const { name, description } of tools) {
      const tool = { name, description: description.slice(0, length).replace(/\p{Surrogate}/gu, '') };
      bytes += Buffer.byteLength(JSON.stringify(tool)) + 1;
      if (bytes > maxBytes) break;
      fitting.push(tool);
    }
    if (fitting.length === tools.length) break;
  }
  return fitting;
}
