import type { Finding } from '../../model/advice/findings.ts';
import { finding } from '../../model/advice/sentences.ts';
import type { SourceRecord } from '../../model/sources/sources.ts';

/**
 * Returns a finding for each source that does not follow its origin. A source gets `takeover_after` to become current,
 * so that the first sync or the restart of a holder raises no alarm. An empty source cannot mislead any reader.
 */
export function sourceFindings(sources: readonly SourceRecord[]): readonly Finding[] {
  return sources.flatMap(({ name, state, holder, instances, age, takeover_after }) => {
    if (state === 'current' || (instances === 0 && holder === undefined)) return [];
    if (state === 'stale') return finding('source-stale', [], name);
    if (age <= takeover_after) return [];
    return holder === undefined
      ? finding('source-without-holder', [], name)
      : finding('source-behind', [], name, holder);
  });
}
