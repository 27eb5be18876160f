import { RegistryError } from '../../model/errors.ts';
import { rejectFilters } from '../../model/queries/query-parameters.ts';
import type { InstanceRecord, Status } from '../../model/records.ts';
import type { ReadOptions } from '../../model/service.ts';
import { checkOptionNames } from '../calls/arguments.ts';
import { Ending } from '../calls/ending.ts';
import type { RegistryCalls } from '../calls/registry-calls.ts';
import type { Rotation } from './rotation.ts';
import { ServiceView } from './service-view.ts';

const defaultWaitMs = 30_000;

/** Time for the first response, also if the wait is shorter. */
export const leastResponseMs = 1_000;

/** Services that one watch names. Their names must fit into a URL. */
const maxWatched = 100;

/** A service of which no instance is up. */
export interface UnhealthyService {
  readonly name: string;
  /** The best that any of its instances is. */
  readonly status: Status;
}

/** Some of the requested services are not up. It names all of them. The same request may succeed later. */
export class DependenciesNotReadyError extends RegistryError {
  /** Services of which no instance is listed. */
  readonly missing: readonly string[];
  readonly unhealthy: readonly UnhealthyService[];
  /** Services whose state is not known, because no member responded in time. */
  readonly unchecked: readonly string[];

  /** @deprecated Use `unchecked`. */
  get unanswered(): readonly string[] {
    return this.unchecked;
  }

  /**
   * @param suffix what was done about it, such as ` within 500 ms`
   * @param reason why no member responded, with a space before it
   */
  constructor(states: readonly ServiceState[], suffix: string, reason = '') {
    const missing = states.filter(({ found }) => found === 'missing').map(({ name }) => name);
    const unchecked = states.filter(({ found }) => found === 'unchecked').map(({ name }) => name);
    const unhealthy = states.flatMap(({ name, found }) =>
      found === 'missing' || found === 'unchecked' || typeof found === 'object' ? [] : [{ name, status: found }],
    );
    const parts = [
      missing.length > 0 ? `not registered: ${missing.join(', ')}` : '',
      unhealthy.length > 0 ? `not up: ${unhealthy.map(({ name, status }) => `${name} (${status})`).join(', ')}` : '',
      unchecked.length > 0 ? `no member responded about: ${unchecked.join(', ')}` : '',
    ].filter((part) => part !== '');
    const why = unchecked.length > 0 ? reason : '';
    const waiting = states.filter(({ found }) => typeof found === 'string');
    super('dependencies_not_ready', `Not every service is ready${suffix}; ${parts.join('; ')}.${why}`, {
      field: 'names',
      value: waiting.map(({ name }) => name),
      details: { waiting: Object.fromEntries(waiting.map(({ name, found }) => [name, found])) },
    });
    this.missing = missing;
    this.unhealthy = unhealthy;
    this.unchecked = unchecked;
  }
}

interface ServiceState {
  readonly name: string;
  readonly found: InstanceRecord | Status | 'missing' | 'unchecked';
}

export interface WaitOptions {
  /** Milliseconds; 30 s when absent. */
  readonly timeoutMs?: number | undefined;
  /** Ends the waiting, which fails with the signal's reason. */
  readonly signal?: AbortSignal | undefined;
}

/** One record for each name. */
export type Resolved<Name extends string> = Readonly<Record<Name, InstanceRecord>>;

/**
 * An instance of a service that is up, otherwise the best of the others.
 * @throws RegistryError `service_not_found`
 */
export async function findService(
  calls: RegistryCalls,
  rotation: Rotation,
  name: string,
  options: ReadOptions,
): Promise<InstanceRecord> {
  rejectFilters(options);
  const { value } = await calls.getInstances(name, {}, options);
  const best = rotation.choose(value);
  if (best) return best;
  throw new RegistryError('service_not_found', `No instance of the service '${name}' is registered.`, {
    field: 'name',
    value: name,
  });
}

/**
 * An instance that is up for each name, once all services have one at the same time. One watch follows all of them.
 * @throws DependenciesNotReadyError
 */
export async function waitForServices<Name extends string>(
  calls: RegistryCalls,
  rotation: Rotation,
  names: readonly Name[],
  options: WaitOptions,
): Promise<Resolved<Name>> {
  rejectFilters(options);
  checkOptionNames(options);
  const { timeoutMs = defaultWaitMs, signal } = options;
  signal?.throwIfAborted();
  const services: readonly string[] = distinct(names);
  // Instances of a registry that lost its data do not count.
  const view = new ServiceView(calls, services.length <= maxWatched ? { services } : {}, {
    keepMs: 0,
    waitMs: timeoutMs,
  });
  const ending = new Ending([signal], timeoutMs, calls.environment);
  const response = new Ending([signal], Math.max(leastResponseMs, timeoutMs), calls.environment);
  try {
    for (;;) {
      if (view.state === 'failed') throw view.lastError;
      if (view.rejection) throw view.rejection;
      // Throws, because the client was closed.
      if (view.state === 'closed') view.all();
      const isLive = view.state === 'live';
      const states = services.map((name) =>
        isLive ? stateOf(name, view.get(name), rotation) : { name, found: 'unchecked' as const },
      );
      const resolved = allUp<Name>(states);
      if (resolved) return resolved;
      signal?.throwIfAborted();
      const limit = isLive ? ending : response;
      if (limit.timedOut) return fail(states, ` within ${timeoutMs} ms`, view.lastReason);
      await view.next(limit.signal);
    }
  } finally {
    ending.release();
    response.release();
    view.close();
  }
}

/** As `waitForServices`, without waiting. */
export async function resolveServices<Name extends string>(
  calls: RegistryCalls,
  rotation: Rotation,
  names: readonly Name[],
  options: ReadOptions,
): Promise<Resolved<Name>> {
  rejectFilters(options);
  const states = await Promise.all(
    distinct(names).map(async (name) => stateOf(name, (await calls.getInstances(name, {}, options)).value, rotation)),
  );
  return allUp<Name>(states) ?? fail(states, '');
}

/** Each name once. @throws RegistryError for a name that no service can have: the wait would never end */
function distinct<Name extends string>(names: readonly Name[]): readonly Name[] {
  if (!Array.isArray(names)) {
    throw new RegistryError('invalid_parameter', 'names must be a list of services, such as ["billing"].', {
      field: 'names',
      value: names,
    });
  }
  for (const [position, value] of names.entries()) {
    if (typeof value === 'string' && /^[a-z0-9-]{1,64}$/.test(value)) continue;
    const field = `names[${position}]`;
    const message = `${field} must be 1 to 64 lowercase letters, digits and hyphens, such as "my-service".`;
    throw new RegistryError('validation_error', message, { field, value });
  }
  return [...new Set(names)];
}

function stateOf(name: string, instances: readonly InstanceRecord[], rotation: Rotation): ServiceState {
  const best = rotation.choose(instances);
  if (!best) return { name, found: 'missing' };
  return { name, found: best.status === 'up' ? best : best.status };
}

function allUp<Name extends string>(states: readonly ServiceState[]): Resolved<Name> | null {
  const found: [string, InstanceRecord][] = [];
  for (const state of states) {
    if (typeof state.found !== 'object') return null;
    found.push([state.name, state.found]);
  }
  return Object.fromEntries(found) as Resolved<Name>;
}

function fail(states: readonly ServiceState[], suffix: string, reason?: string): never {
  throw new DependenciesNotReadyError(states, suffix, reason);
}
