/** A preview can share its ids with production, and a command that names an id acts in every environment. */

import type { ManifestClient } from '../../../client/manifest-client.ts';
import type { InstanceKey } from '../../../shared/replicated/queries/catalog-queries.ts';
import { previewOfCommand } from '../../options/ignored-environment.ts';
import type { CommandIo } from '../../terminal/command-io.ts';
import { printable } from '../../terminal/output.ts';

/** The lookup for the warning delays the command by at most this time. */
const lookupMs = 2_000;

/** Prints a warning if the command runs in a preview, and the instance is not in that preview. */
export async function warnIfOutsidePreview(
  client: ManifestClient,
  { name, id }: InstanceKey,
  io: CommandIo,
): Promise<void> {
  const preview = previewOfCommand();
  if (preview === undefined) return;
  // Errors are ignored here, because the command's own request reports them.
  const [instance] = await client.getInstances(name, { instance_id: id }, { timeoutMs: lookupMs }).catch(() => []);
  if (!instance || instance.metadata.environment === preview) return;
  const { environment } = instance.metadata;
  const place = environment ? `is in ${environment}` : 'has no environment';
  const warning = `MANIFEST_ENVIRONMENT names the preview ${preview}, but ${name}/${id} ${place}. The variable does not limit this command. To prevent such changes, use a token that is limited to the preview.`;
  io.writeError(`warning: ${printable(warning)}\n`);
}
