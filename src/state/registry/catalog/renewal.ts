import type { InstanceHeader, RegistrationHeader } from '../../../shared/replicated/instance-header.ts';

/** The fields of an instance that a heartbeat updates. */
export type Renewal = Pick<InstanceHeader, 'lastHeartbeatMs' | 'leaseRenewedAtMs' | 'lastHeartbeatIndex'>;

/**
 * Returns a copy of the instance with a renewed lease. Pass `status` and `revision` if the heartbeat changes the
 * status. A change of the status ends a presumption, unless `presumed` is passed too.
 */
export function renewed<Known extends RegistrationHeader>(
  before: InstanceHeader<Known>,
  { lastHeartbeatMs, leaseRenewedAtMs, lastHeartbeatIndex }: Renewal,
  status = before.status,
  revision = before.revision,
  presumed = status === before.status ? before.presumed : undefined,
): InstanceHeader<Known> {
  // The fields are written out, because a spread takes several times as long.
  const after: Writable<InstanceHeader<Known>> = {
    registration: before.registration,
    leaseId: before.leaseId,
    status,
    registeredAtMs: before.registeredAtMs,
    lastHeartbeatMs,
    leaseRenewedAtMs,
    lastHeartbeatIndex,
    revision,
    maintenance: before.maintenance,
    checks: before.checks,
  } satisfies Required<Omit<InstanceHeader, 'leaderToken' | 'presumed'>>;
  // A spread that adds a field would give each instance its own hidden class in V8.
  if (before.leaderToken !== undefined) after.leaderToken = before.leaderToken;
  if (presumed) after.presumed = presumed;
  return after;
}

/** Returns a copy of the instance that has its registration in another form. */
export function withRegistration<Known extends RegistrationHeader>(
  instance: InstanceHeader,
  registration: Known,
): InstanceHeader<Known> {
  const copy: Writable<InstanceHeader> = renewed(instance, instance);
  copy.registration = registration;
  return copy as InstanceHeader<Known>;
}

/** Whether two versions of one registration agree in all other fields. */
export function isSameVersion(one: InstanceHeader, other: InstanceHeader): boolean {
  return (
    one.lastHeartbeatIndex === other.lastHeartbeatIndex &&
    one.revision === other.revision &&
    one.leaseId === other.leaseId &&
    one.registeredAtMs === other.registeredAtMs &&
    one.lastHeartbeatMs === other.lastHeartbeatMs &&
    one.leaseRenewedAtMs === other.leaseRenewedAtMs &&
    one.status === other.status &&
    one.presumed === other.presumed &&
    one.maintenance === other.maintenance &&
    one.checks === other.checks &&
    one.leaderToken === other.leaderToken
  );
}

// A new field of an instance fails to compile here. Compare it in `isSameVersion` and in `isStatusOnly`, and then list it.
null as unknown as Exclude<
  keyof InstanceHeader,
  keyof Renewal | 'registration' | 'revision' | 'leaseId' | 'registeredAtMs'
> satisfies 'status' | 'presumed' | 'maintenance' | 'checks' | 'leaderToken';

type Writable<T> = { -readonly [Field in keyof T]: T[Field] };
