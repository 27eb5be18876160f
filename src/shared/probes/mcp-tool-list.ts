import type { McpTool, McpToolList } from '../model/checks/mcp-findings.ts';
import { descriptionLengths, maxBytesWithTools, startOf, toolsWithin } from '../model/checks/mcp-tools.ts';
import { type McpReply, reasonOf } from './mcp-replies.ts';

const maxPages = 100;

/** A record holds a few hundred tools. The probe reads further tools only to count them. */
const maxTools = 5_000;

/** The protocol recommends this length. A longer name is skipped, because an agent could not call a shortened name. */
const validName = /^\P{Surrogate}{1,128}$/u;

/** Sends one `tools/list` request. */
type ReadPage = (params: { readonly cursor?: string }) => Promise<McpReply>;

export interface ToolListing {
  /** Absent if a page failed or was late, because a part of the list must not replace the whole stored list. */
  readonly toolList?: McpToolList;
  /** A sentence for the output of the check. */
  readonly problem?: string;
}

/** Reads all pages of `tools/list`. Never rejects. */
export function listTools(readPage: ReadPage, withinMs: number): Promise<ToolListing> {
  return new Promise((resolve) => {
    const timer = setTimeout(resolve, Math.max(0, withinMs), failed('It was too slow for the timeout of the check'));
    void readPages(readPage)
      .then(resolve, () => resolve(failed('The connection broke')))
      .finally(() => clearTimeout(timer));
  });
}

/** Turns any value from a server into one line of text. */
export function lineOf(value: unknown, length: number): string {
  return typeof value === 'string' ? startOf(value.replace(/\s+/g, ' ').trim(), length) : '';
}

async function readPages(readPage: ReadPage): Promise<ToolListing> {
  const byName = new Map<string, McpTool>();
  const cursors = new Set<string>();
  for (let params: { readonly cursor?: string } = {}; ;) {
    const reply = await readPage(params);
    const { tools, nextCursor } = reply.result ?? {};
    // An empty cursor is valid. But some servers mark their last page with it, and then refuse it.
    if (params.cursor === '' && reply.errorCode !== undefined) return { toolList: listOf(byName) };
    if (!Array.isArray(tools)) return failed(reply.result ? 'The result has no list of tools' : reasonOf(reply));
    for (const { name, description } of tools.slice(0, maxTools + 1).map(Object)) {
      if (typeof name !== 'string' || !validName.test(name)) continue;
      byName.set(name, { name, description: lineOf(description, descriptionLengths[0]) });
    }
    const isLast = typeof nextCursor !== 'string' || cursors.has(nextCursor);
    if (isLast && byName.size <= maxTools) return { toolList: listOf(byName) };
    if (isLast || byName.size > maxTools || cursors.add(nextCursor).size === maxPages) {
      const problem = `tools/list has more than ${maxTools} tools or ${maxPages} pages. The rest was not read`;
      return { toolList: listOf(byName), problem };
    }
    params = { cursor: nextCursor };
  }
}

/** The list is shortened here already, so that the probe process sends at most one record's worth to the member. */
function listOf(byName: ReadonlyMap<string, McpTool>): McpToolList {
  const sorted = [...byName.values()].sort((one, other) => (one.name < other.name ? -1 : 1));
  const tools = toolsWithin(sorted, maxBytesWithTools).map(({ name, description = '' }) => ({ name, description }));
  return { tools, count: sorted.length };
}

function failed(reason: string): ToolListing {
  return { problem: `tools/list failed: ${reason}` };
}
