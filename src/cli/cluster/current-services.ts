import { upToDateMs } from '../../member/log/replicated-log.ts';
import type { Overview } from '../../model/overview.ts';
import type { SourceRecord } from '../../model/sources/sources.ts';
import { isFromMemberFarBehind, type View } from './member-views.ts';

/** What `status` shows besides the members. */
export interface Services {
  /** It is `null` if the member does not respond or its release has no overview. */
  readonly overview: Overview | null;
  readonly sources: readonly SourceRecord[];
  /** How old the data can be; 0 if the member is up to date, and infinite if it is too far behind to respond. */
  readonly ageMs: number;
}

export const noServices: Services = { overview: null, sources: [], ageMs: 0 };

/** Reads the services from `first`. If that member is not up to date, the member with the newest data is taken. */
export async function currentServices(first: View, findAll: () => Promise<readonly View[]>): Promise<Services> {
  const own = await servicesAt(first);
  if (own.ageMs === 0) return own;
  const others = await Promise.all((await findAll()).filter((view) => view !== first).map(servicesAt));
  return others.reduce((best, next) => (next.overview && next.ageMs < best.ageMs ? next : best), own);
}

/** The reads are stale, so that the command does not wait for a cluster that is in trouble. */
async function servicesAt({ member, options, status }: View): Promise<Services> {
  if (status && isFromMemberFarBehind(status)) {
    return { ...noServices, ageMs: Number.POSITIVE_INFINITY };
  }
  const stale = { ...options, consistency: 'stale' } as const;
  const [overview, sources] = await Promise.all([
    member.overview(stale).catch(() => null),
    member.sources.list(stale).catch(() => null),
  ]);
  const ageMs = overview?.staleness_ms ?? 0;
  return { overview: overview?.value ?? null, sources: sources?.value ?? [], ageMs: ageMs > upToDateMs ? ageMs : 0 };
}
