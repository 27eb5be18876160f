import type { McpTool } from '../model/checks/checks.ts';
import { maxBytesWithTools, toolsWithin } from '../model/checks/mcp-tools.ts';

const maxPages = 20;

/** More than a record can hold. */
const maxTools = 500;

/** The protocol recommends this length. A shortened name could not be called. */
const validName = /^\P{Surrogate}{1,128}$/u;

/** Resolves with the result of `tools/list`. */
type ReadPage = (params: { readonly cursor?: string }) => Promise<unknown>;

/** Never rejects. @returns `undefined` if a page fails or is late: a part of the list must not replace all of it */
export function listTools(readPage: ReadPage, withinMs: number): Promise<readonly McpTool[] | undefined> {
  return new Promise((resolve) => {
    const timer = setTimeout(resolve, Math.max(0, withinMs), undefined);
    void readPages(readPage)
      .then(resolve, () => resolve(undefined))
      .finally(() => clearTimeout(timer));
  });
}

async function readPages(readPage: ReadPage): Promise<readonly McpTool[] | undefined> {
  const byName = new Map<string, McpTool>();
  let params = {};
  for (let page = 0; page < maxPages && byName.size < maxTools; page++) {
    const { tools, nextCursor } = Object(await readPage(params));
    if (!Array.isArray(tools)) return undefined;
    for (const { name, description } of tools.slice(0, maxTools).map(Object)) {
      if (typeof name !== 'string' || !validName.test(name)) continue;
      const text = typeof description === 'string' ? description : '';
      byName.set(name, { name, description: text.replace(/\s+/g, ' ').trim() });
    }
    if (typeof nextCursor !== 'string' || nextCursor === '') break;
    params = { cursor: nextCursor };
  }
  // Another order must not cause a write.
  const sorted = [...byName.values()].sort((one, other) => (one.name < other.name ? -1 : 1));
  return toolsWithin(sorted, maxBytesWithTools);
}
