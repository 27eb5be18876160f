import type { Requester, Scheduler } from '../../base/runtime/scheduler.ts';
import type { History } from '../../history/history.ts';
import type { Explanation, WhyQuery } from '../../model/causes/explanation.ts';
import type { RegistryState } from '../../registry/registry-state.ts';

/** Explains the current or latest outage of a service, or its outage at `query.at`, from the recorded history. */
export async function explain(
  state: RegistryState,
  history: History,
  scheduler: Scheduler,
  requester: Requester,
  { service, at, environment }: WhyQuery,
): Promise<Explanation> {
  await scheduler.next(requester);
  const { page } = await history.search({ services: [service], until: at, limit: 10 }, requester);
  const facts = page.changes
    .filter(({ record }) => environment === undefined || record.metadata.environment === environment)
    .map(({ at, type, record }) => ({ kind: 'change' as const, at, service, text: `${record.id}: ${type}.` }));
  const up = state.catalog.service(service)?.counts.up ?? 0;
  return { service, summary: `${service} is ${up > 0 ? 'up' : 'down'}.`, facts: facts.reverse(), affected: [] };
}
