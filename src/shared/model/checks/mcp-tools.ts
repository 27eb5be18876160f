import type { Check } from '../../replicated/checks/checks.ts';
import type { McpTool } from './mcp-findings.ts';

/** The largest record that an `mcp` check produces. It leaves 2 KiB free for the instance's own updates. */
export const maxBytesWithTools = 8 * 1024;

/** The description of a tool is cut to the first of these lengths with which the whole list fits. */
export const descriptionLengths = [300, 150, 80, 40, 20] as const;

/** An entry of `metadata.mcp_tools`. The entries of a long list have no description. */
export type StoredTool = Pick<McpTool, 'name'> & Partial<McpTool>;

/**
 * Only the first `mcp` check of an instance writes to its metadata, because several checks would overwrite each other.
 * @returns the position of that check, or -1 if the instance has no `mcp` check
 */
export function positionOfMcp(checks: readonly Check[] = []): number {
  return checks.findIndex(({ type }) => type === 'mcp');
}

/**
 * Makes the list fit into `maxBytes` of JSON. It shortens the descriptions first, and then drops them. If the names alone
 * are still too large, it omits the tools with the longest names, which keeps as many tools as possible.
 */
export function toolsWithin(tools: readonly McpTool[], maxBytes: number): readonly StoredTool[] {
  for (const length of descriptionLengths) {
    const shortened = tools.map(({ name, description }) => ({ name, description: startOf(description, length) }));
    if (jsonBytesOf(shortened) <= maxBytes) return shortened;
  }
  const names = tools.map(({ name }) => ({ name }));
  const kept = new Set<StoredTool>();
  let bytes = 1;
  for (const tool of names.toSorted((one, other) => one.name.length - other.name.length)) {
    bytes += jsonBytesOf(tool) + 1;
    if (bytes > maxBytes) break;
    kept.add(tool);
  }
  return names.filter((tool) => kept.has(tool));
}

/** Cuts a text without leaving half of a surrogate pair, which a record must not contain. */
export function startOf(text: string, length: number): string {
  return text.slice(0, length).replace(/\p{Surrogate}/gu, '');
}

export function jsonBytesOf(value: unknown): number {
  return Buffer.byteLength(JSON.stringify(value));
}
