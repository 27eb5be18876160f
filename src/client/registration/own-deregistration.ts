import type { DeregistrationResult } from '../../shared/model/results.ts';
import type { CallOptions } from '../../shared/model/service.ts';
import { RegistryError } from '../../shared/replicated/errors.ts';
import type { RegistrationBody } from '../../shared/replicated/records.ts';
import { minAttemptMs } from '../calls/attempts.ts';
import { isWorthAnother, throwUnlessGone } from '../calls/call-errors.ts';
import { sleep } from '../calls/facilities.ts';
import { askedMs } from '../calls/members.ts';
import type { RegistryCalls } from '../calls/registry-calls.ts';
import type { KeepOptions } from './keep-options.ts';

/**
 * The time limit of the deregistration at the end of a program. Such a program has little time, and its lease expires
 * anyway.
 */
const maxStopMs = 3_000;

/** The pause between two attempts with `keepDeregistering`. */
const pauseMs = 500;

/** This lease id is older than all leases that a registry issues, so it matches no instance. */
export const noLeaseId = 1;

/** A registration whose response was lost. Repeated with the same key, it returns the same lease. */
export interface Unconfirmed {
  readonly body: RegistrationBody & { readonly id: string };
  readonly idempotencyKey: string;
}

/** What a client knows about an instance that it has registered. */
export interface OwnInstance {
  readonly name: string;
  readonly id: string;
  /** The lease id in the latest response, or `noLeaseId` if no response has arrived. */
  readonly leaseId: number;
  readonly unconfirmed: Unconfirmed | null;
  /** Why the instance leaves, for the history. */
  readonly reason?: string | undefined;
}

/**
 * Deregisters an instance only if this client has registered it.
 * @param maxMs limit for the client's default timeout
 * @throws RegistryError `lease_mismatch` if it belongs to another process
 */
export async function deregisterOwn(
  calls: RegistryCalls,
  { name, id, leaseId, unconfirmed, reason }: OwnInstance,
  options: CallOptions = {},
  maxMs = Infinity,
): Promise<DeregistrationResult> {
  const deadlineMs = calls.facilities.monotonicMs() + (options.timeoutMs ?? Math.min(calls.timeoutMs, maxMs));
  const inTime = () => ({
    ...options,
    timeoutMs: Math.max(minAttemptMs, deadlineMs - calls.facilities.monotonicMs()),
  });
  const target = reason === undefined ? { name, id } : { name, id, reason };
  const first = calls.deregister({ ...target, lease_id: leaseId }, options, maxMs);
  if (unconfirmed === null) return first;
  await first.catch(throwUnlessGone);
  // The unconfirmed registration may have got a newer lease, or may still be on its way and list the instance later. Its
  // repetition returns that lease, and the idempotency key makes a late copy harmless. The old lease id keeps the
  // repetition from taking the instance from another process.
  const { body, idempotencyKey } = unconfirmed;
  try {
    const { lease_id } = await calls.register({ ...body, lease_id: leaseId }, { ...inTime(), idempotencyKey });
    return await calls.deregister({ ...target, lease_id }, inTime());
  } catch (error) {
    // After a final refusal, the registration has left nothing behind, and a late copy is refused as well.
    if (error instanceof RegistryError && !error.retryable && error.code !== 'client_closed') return first;
    throw error;
  }
}

/** Deregisters the instance of a program that ends, within `maxStopMs` unless `keepDeregistering` is set. */
export async function deregisterAtStop(
  calls: RegistryCalls,
  own: OwnInstance,
  { keepDeregistering = false }: KeepOptions,
): Promise<DeregistrationResult> {
  if (!keepDeregistering) return deregisterOwn(calls, own, {}, maxStopMs);
  for (;;) {
    try {
      return await deregisterOwn(calls, own, { timeoutMs: Math.min(calls.timeoutMs, maxStopMs) });
    } catch (error) {
      if (!(error instanceof RegistryError && isWorthAnother(error))) throw error;
      await sleep(calls.facilities, Math.max(pauseMs, askedMs(error)), calls.closing);
      if (calls.closing.aborted) throw error;
    }
  }
}
