/**
 * A frozen process accepts connections and never responds, and a slow one looks the same to its caller. Only the registry
 * can tell them apart. `lost_instances.py` has the same rules for Python.
 */

import { memoize } from '../../shared/base/memoize.ts';
import type { PastChange } from '../../shared/model/history.ts';
import type { InstanceRecord } from '../../shared/replicated/records.ts';
import { systemFacilities } from '../calls/facilities.ts';
import type { RegistryCalls } from '../calls/registry-calls.ts';
import type { Balancer, Target } from './balancer.ts';
import type { CircuitBreaker } from './circuit-breaker.ts';
import { readMs } from './rereading.ts';

/** The history is read at most this often for one instance. */
const readEveryMs = 5_000;

/** Later registrations with the same id come first in the history, so a read has room for their changes. */
const maxChanges = 20;

/** What the history has said about an instance that the caller no longer lists. */
interface Fate {
  isLost: boolean;
  readsAtMs: number;
}

/** The key is the breaker, because a change of the service's instances replaces all targets. */
const fateOf = memoize(new WeakMap<CircuitBreaker, Fate>(), () => ({
  isLost: false,
  readsAtMs: Number.NEGATIVE_INFINITY,
}));

/** Returns whether the registry has found the instance unhealthy or expired, as far as the caller knows now. */
export function isLost({ record, address, breaker }: Target, balancer: Balancer, calls: RegistryCalls): boolean {
  const listed = balancer.targets.get(record.id);
  if (listed?.address === address) return hasFailed(listed.record);
  // An instance that stops in order has gone too, but still finishes its calls. A filter can also hide an instance.
  const fate = fateOf(breaker);
  if (systemFacilities.monotonicMs() >= fate.readsAtMs) void readFate(fate, record, calls);
  return fate.isLost;
}

/** A program may fail its check on purpose while it drains, and still finish its calls. */
function hasFailed({ status, draining, checks }: PastChange['record'] | InstanceRecord): boolean {
  return status === 'unhealthy' && !(draining && checks?.some((check) => check.status === 'critical'));
}

async function readFate(
  fate: Fate,
  { name, id, lease_id, datacenter }: InstanceRecord,
  calls: RegistryCalls,
): Promise<void> {
  fate.readsAtMs = systemFacilities.monotonicMs() + readEveryMs;
  const query = { services: [name], instance_id: id, include_environment: '*', datacenter, limit: maxChanges };
  const history = await calls.history(query, { timeoutMs: readMs }).catch(() => undefined);
  const latest = history?.value.changes.find(({ record }) => record.lease_id === lease_id);
  if (!latest) return;
  const { type, record, before } = latest;
  fate.isLost = type === 'expired' || hasFailed(type === 'deregistered' ? { ...record, ...before } : record);
  if (type === 'expired' || type === 'deregistered') fate.readsAtMs = Number.POSITIVE_INFINITY;
}
