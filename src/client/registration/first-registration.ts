import { invalidParameter, RegistryError } from '../../shared/replicated/errors.ts';
import type { RegistrationBody } from '../../shared/replicated/records.ts';
import { newIdempotencyKey, withId } from '../calls/arguments.ts';
import { isUnknown, throwUnlessGone } from '../calls/call-errors.ts';
import { Ending } from '../calls/ending.ts';
import { sleep } from '../calls/facilities.ts';
import { askedMs } from '../calls/members.ts';
import { warnOnce } from '../calls/warnings.ts';
import { checkLead, confirmingHandover } from './candidacy.ts';
import { HeartbeatSchedule } from './heartbeat-schedule.ts';
import { type KeepOptions, reportFailure, reportRecovery } from './keep-options.ts';
import { type Keeping, KeptRegistration } from './kept-registration.ts';
import { deregisterAtStop, noLeaseId, type OwnInstance } from './own-deregistration.ts';

/** The waits between the attempts of a first registration grow up to this time. */
const maxTryMs = 10_000;

const maxIntervalMs = 86_400_000;

/**
 * Registers an instance, and keeps it registered.
 * @throws RegistryError for a registration that is refused, or that no member takes in time
 */
export async function keepRegistered(
  keeping: Keeping,
  registration: RegistrationBody,
  options: KeepOptions,
): Promise<KeptRegistration> {
  const { signal, keepTrying = false, intervalMs } = options;
  if (intervalMs !== undefined && !(intervalMs >= 1 && intervalMs <= maxIntervalMs)) {
    throw invalidParameter('intervalMs', `intervalMs must be milliseconds from 1 to ${maxIntervalMs}.`, intervalMs);
  }
  const { calls } = keeping;
  const body = confirmingHandover(withId(registration, calls.facilities));
  checkLead(Object(body), options);
  const schedule = new HeartbeatSchedule(calls.facilities.random);
  const idempotencyKey = newIdempotencyKey(calls.facilities);
  /** The instance to deregister if the signal is aborted. A registration without a response may have listed it. */
  let listed: OwnInstance | null = null;
  for (let failures = 1; ; failures++) {
    if (signal?.aborted && listed) await deregisterAtStop(calls, listed, options).catch(throwUnlessGone);
    signal?.throwIfAborted();
    try {
      // The request does not get the signal. Once sent, it can be carried out, and its response is needed to deregister
      // the instance.
      const result = await calls.register(body, { idempotencyKey });
      if (signal?.aborted) {
        listed = { name: result.name, id: result.id, leaseId: result.lease_id, unconfirmed: null };
        continue;
      }
      warnOnce(result);
      // `onRecovered` is not called: the program sees this success when `keepRegistered` returns.
      reportRecovery(body, { onFailure: options.onFailure }, failures - 1);
      const kept = new KeptRegistration(keeping, body, result, options);
      // The only known member may have stopped when the first heartbeat is due.
      calls.discover();
      return kept;
    } catch (error) {
      if (isUnknown(error))
        listed = { name: body.name, id: body.id, leaseId: noLeaseId, unconfirmed: { body, idempotencyKey } };
      if (signal?.aborted) continue;
      const mayPass = error instanceof RegistryError && error.retryable && !calls.closing.aborted;
      if (!keepTrying || !mayPass) throw error;
      reportFailure(body, options, error, failures);
      const ending = new Ending([signal, calls.closing]);
      await sleep(calls.facilities, askedMs(error) + schedule.nextMs(maxTryMs, failures), ending.signal);
      ending.release();
    }
  }
}
