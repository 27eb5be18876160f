import { formatList } from '../../shared/base/text/formats.ts';
import { printable } from '../../shared/base/text/printable.ts';
import { lacksUrlSecrets, shownMetadata } from '../../shared/replicated/metadata-secrets.ts';
import { hideSecrets, lacksSecret } from '../../shared/replicated/secrets.ts';
import type { DoctorCheck } from './checks.ts';
import { forEachInstance } from './instance-pages.ts';
import type { StatusView } from './member-views.ts';

const maxNamed = 20;

/** Returns one warning for all instances whose callers cannot read a whole address. */
export async function secretChecks(asked: StatusView): Promise<readonly DoctorCheck[]> {
  const found: string[] = [];
  // Other findings report a member that does not respond.
  await forEachInstance(asked, ({ name, id, interfaces, metadata }) => {
    // A member that has not been upgraded yet returns the secret itself.
    const types = Object.entries(interfaces).flatMap(([type, text]) => (lacksSecret(hideSecrets(text)) ? type : []));
    const keys = Object.entries(shownMetadata(metadata)).filter(([, value]) => lacksUrlSecrets(value));
    const places = [...types, ...keys.map(([key]) => `metadata.${key}`)];
    if (places.length > 0) found.push(`${name}/${id} (${places.join(', ')})`);
  }).catch(() => {});
  if (found.length === 0) return [];
  const named = [...found.slice(0, maxNamed), ...(found.length > maxNamed ? [`${found.length - maxNamed} more`] : [])];
  const details =
    `Reads hide a password or a token in the addresses of ${formatList(named)}. ` +
    'Give the callers these secrets in their own configuration, and register the addresses without them.';
  return [{ check: 'addresses', result: 'warning', details: printable(details) }];
}
