/** The drain of a node omits the previews that its token may not change, and so does the end of that drain. */

import type { ManifestClient } from '../../client/manifest-client.ts';
import { formatList } from '../../shared/base/text/formats.ts';
import type { NodeMaintenanceResult } from '../../shared/model/drains/node-drains.ts';
import { isPreview } from '../../shared/replicated/environment-names.ts';
import { nodeKey } from '../../shared/replicated/nodes/nodes.ts';
import type { DrainContext } from './progress.ts';

const lookupMs = 2_000;
const maxNamed = 5;

/** Reports the visible instances of previews that are still drained, because the end of their node's drain has omitted them. */
export async function warnOfLeftPreviews(
  client: ManifestClient,
  { node, instances }: NodeMaintenanceResult,
  { report }: DrainContext,
): Promise<void> {
  // The drain has ended, so a failed read only omits the warning.
  const listed = await client.list({ metadata: { [nodeKey]: node } }, { timeoutMs: lookupMs }).catch(() => []);
  const covered = new Set(instances.map(({ name, id }) => `${name}/${id}`));
  const left = listed
    .filter(({ draining, metadata }) => draining && isPreview(metadata.environment))
    .map(({ name, id }) => `${name}/${id}`)
    .filter((key) => !covered.has(key));
  if (left.length === 0) return;
  report(
    `warning: these instances of previews stay drained, because this token may not change them: ${formatList(left, { most: maxNamed })}. Repeat the command with the token that drained the node.`,
  );
}
