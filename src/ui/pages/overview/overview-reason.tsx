import type { Problem } from '../../../model/overview.ts';
import { useView } from '../../live/use-view.ts';
import { CheckText, worstCheck } from '../../parts/checks.tsx';
import { InstanceId } from '../../parts/instance-id.tsx';
import { linkTo } from '../../route.ts';

/**
 * Shows why a health check fails, for the service's first unhealthy instance or its most recently expired instance. It
 * shows nothing if that instance has no checks.
 */
export function Reason({ problem }: { readonly problem: Problem }) {
  const { service, instances, instances_up: up, instances_expired: expired } = problem;
  const one = { services: [service], limit: 1 };
  const hasUnhealthy = up < instances;
  const { value: listed } = useView('list', hasUnhealthy ? [{ ...one, status: 'unhealthy' }] : null);
  const { value: past } = useView('history', !hasUnhealthy && expired > 0 ? [{ ...one, types: ['expired'] }] : null);
  const record = hasUnhealthy ? listed?.instances[0] : past?.changes[0]?.record;
  const check = record && worstCheck(record);
  if (!check) return null;
  return (
    <p class="reason links">
      <a href={linkTo('services', service, { instance: record.id })} aria-label={record.id}>
        <InstanceId id={record.id} />
      </a>
      : <CheckText check={check} of={record} isPast={!hasUnhealthy} />
    </p>
  );
}
