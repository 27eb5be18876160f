import { upToDateMs } from '../../member/log/replicated-log.ts';
import { isBeyondReadLimit } from '../../shared/model/access/limited-reads.ts';
import type { Overview } from '../../shared/model/overview.ts';
import type { ServiceSummary } from '../../shared/model/service.ts';
import { presumedOf, servingOf } from '../../shared/model/verdict.ts';
import { RegistryError } from '../../shared/replicated/errors.ts';
import { membersService } from '../../shared/replicated/members-service.ts';
import { assumedEnvironment } from '../../shared/replicated/records.ts';
import type { SourceRecord } from '../../shared/replicated/sources/sources.ts';
import { isFromMemberFarBehind, type StatusView } from './member-views.ts';

/** What `status` shows besides the members. */
export interface ServicesStatus {
  /** It is `null` if the member does not respond. Its counts omit the members. */
  readonly overview: Overview | null;
  readonly sources: readonly SourceRecord[];
  /** How old the data can be; 0 if the member is up to date, and infinite if only another member can respond. */
  readonly ageMs: number;
  /** Why the member has refused the overview: the token is a limited reader, or the member does not accept the query. */
  readonly refusal?: string;
}

export const noServices: ServicesStatus = { overview: null, sources: [], ageMs: 0 };

/** Reads the services from `first`. If that member is not up to date, the member with the newest data is taken. */
export async function currentServices(
  first: StatusView,
  findAll: () => Promise<readonly StatusView[]>,
  environment?: string,
): Promise<ServicesStatus> {
  const own = await servicesAt(first, environment);
  if (own.ageMs === 0) return own;
  const others = await Promise.all(
    (await findAll()).filter((view) => view !== first).map((view) => servicesAt(view, environment)),
  );
  return others.reduce((best, next) => (next.overview && next.ageMs < best.ageMs ? next : best), own);
}

/** The reads are stale, so that the command does not wait for a cluster that is in trouble. */
async function servicesAt({ member, options, status }: StatusView, environment?: string): Promise<ServicesStatus> {
  if (status && isFromMemberFarBehind(status)) {
    return { ...noServices, ageMs: Number.POSITIVE_INFINITY };
  }
  const stale = { ...options, consistency: 'stale' } as const;
  const [overview, sources, members] = await Promise.all([
    member.overview({ ...stale, environment }).catch(refusalIn),
    member.sources.list(stale).catch(() => null),
    member
      .catalog({ services: [membersService] }, stale)
      .then(({ value }) => value.services[0])
      .catch(() => undefined),
  ]);
  if (overview && 'refusal' in overview) return { ...noServices, ...overview };
  const ageMs = overview?.staleness_ms ?? 0;
  return {
    overview:
      overview &&
      withoutMembers(overview.value, (environment ?? assumedEnvironment) === assumedEnvironment ? members : undefined),
    sources: sources?.value ?? [],
    ageMs: ageMs > upToDateMs ? ageMs : 0,
  };
}

/** A status that omits the services in silence would look like one without a problem. */
function refusalIn(error: Error): { readonly refusal: string; readonly ageMs: number } | null {
  if (isBeyondReadLimit(error)) return { refusal: error.message, ageMs: 0 };
  const isUnknownQuery = error instanceof RegistryError && error.code === 'invalid_parameter';
  return isUnknownQuery ? { refusal: error.message, ageMs: Number.POSITIVE_INFINITY } : null;
}

/** The two reads can see different revisions, so no count may fall below 0. */
function withoutMembers(overview: Overview, members: ServiceSummary | undefined): Overview {
  if (!members) return overview;
  const { instances, instances_up, instances_unknown, instances_serving = instances_up, instances_lost = 0 } = overview;
  const lost = overview.problems.find(({ service }) => service === membersService)?.instances_expired ?? 0;
  return {
    ...overview,
    services: Math.max(0, overview.services - 1),
    instances: Math.max(0, instances - members.instances),
    instances_up: Math.max(0, instances_up - members.instances_up),
    instances_unhealthy: Math.max(0, overview.instances_unhealthy - members.instances_unhealthy),
    instances_serving: Math.max(
      0,
      instances_serving - (members.verdict ? servingOf(members.verdict) : members.instances_up),
    ),
    instances_presumed: Math.max(0, (overview.instances_presumed ?? 0) - presumedOf(members.verdict)) || undefined,
    instances_unknown: Math.max(0, instances_unknown - members.instances_unknown),
    instances_lost: Math.max(0, instances_lost - lost),
  };
}
