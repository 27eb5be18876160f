import type { Finding } from '../../shared/model/advice/findings.ts';
import { finding } from '../../shared/model/advice/sentences.ts';
import type { SourceRecord } from '../../shared/replicated/sources/sources.ts';

/** Returns a finding for each source or peer region that does not follow its origin, and for each that lacks instances. */
export function sourceFindings(sources: readonly SourceRecord[]): readonly Finding[] {
  const late = sources.filter(isLate).flatMap((source) => (source.remote ? lateRegion(source) : lateSource(source)));
  const incomplete = sources.flatMap(({ name, remote, omitted }) =>
    omitted
      ? finding(remote ? 'region-incomplete' : 'source-incomplete', [], name, omitted.count, omitted.example)
      : [],
  );
  return [...late, ...incomplete];
}

/** A source gets `takeover_after` to become current, so that its first sync, or a restart of its holder or of the cluster, raises no alarm. */
function isLate({ state, age, takeover_after, unknown_after }: SourceRecord): boolean {
  return state !== 'current' && (age > takeover_after || age >= unknown_after);
}

/** An abandoned source without instances is not reported, because it cannot mislead any reader. */
function lateSource({ name, state, holder, instances }: SourceRecord): Finding | readonly Finding[] {
  if (instances === 0 && holder === undefined) return [];
  if (state === 'stale') return finding('source-stale', [], name);
  return holder === undefined ? finding('source-without-holder', [], name) : finding('source-behind', [], name, holder);
}

/** An empty copy is reported too, because clients rely on it for a failover. */
function lateRegion({ name, state, holder }: SourceRecord): Finding {
  if (state === 'stale') return finding('region-stale', [], name, holder);
  return holder === undefined
    ? finding('region-without-follower', [], name)
    : finding('region-behind', [], name, holder);
}
