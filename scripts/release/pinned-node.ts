import { readFileSync } from 'node:fs';

/** The version of Node.js that the released packages contain, and on which the benchmarks should run. */
export const pinnedNode: string = readFileSync(new URL('../../.node-version', import.meta.url), 'utf8').trim();

/** Returns a warning if this process runs on another version of Node.js, and otherwise `null`. */
export function otherNodeWarning(): string | null {
  if (process.versions.node === pinnedNode) return null;
  return `This is Node.js ${process.versions.node}, but the released packages contain ${pinnedNode} (see .node-version). To match them, put that version first on the PATH.`;
}
