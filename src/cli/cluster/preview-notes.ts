/** Only the history shows what a preview has lost once it no longer keeps the name, so `status --environment` asks `why` for that. */

import { isUnplannedRemoval } from '../../projections/views/facts/preview-loss.ts';
import type { ServiceNote } from '../../shared/model/overview.ts';
import type { Environment } from '../../shared/replicated/records.ts';
import type { StatusView } from './member-views.ts';

/** Each note on a lost service takes a request, so only the latest losses get one. */
const maxLosses = 10;
const lookBackMs = 24 * 3_600_000;

/** Returns a note for each service that the preview has lost. */
export async function readPreviewNotes(
  { member, options: given }: StatusView,
  environment: Environment,
): Promise<readonly ServiceNote[]> {
  const options = { ...given, consistency: 'stale' } as const;
  const since = new Date(Date.now() - lookBackMs).toISOString();
  const [catalog, history] = await Promise.all([
    member.catalog({ environment }, options),
    member.history({ environment, since, types: ['deregistered', 'expired'], grouped: true }, options),
  ]);
  const own = catalog.value.services;
  const failed = history.value.changes.flatMap((change) => (isUnplannedRemoval(change) ? change.record.name : []));
  const gone = [...new Set(failed)].filter((service) => own.every(({ name }) => name !== service));
  const notes: ServiceNote[] = [];
  for (const service of gone.slice(0, maxLosses)) {
    const { current_facts = [] } = (await member.why({ service, environment }, options)).value;
    const loss = current_facts.find((fact) => fact.kind === 'loss' && fact.environment === environment);
    if (loss) notes.push({ service, environment, text: loss.text, parts: loss.parts });
  }
  return notes;
}
