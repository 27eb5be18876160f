/** How and when an instance ended, as far as its events show. */

import { isCrashReason, readReason } from '../../model/causes/recorded-reasons.ts';
import type { Instance, RegistryEvent } from '../../model/machine.ts';
import { holdersOf } from '../../model/maintenance.ts';

/** An instance that stops so soon after its registration has probably crashed. */
export const shortLifeMs = 60_000;

const isRestart = (holder: string): boolean => holder === 'restart' || holder === 'node-restart';

/** Returns whether an instance left the catalog because it crashed or expired. */
export function isLoss({ type, reason }: RegistryEvent): boolean {
  return type === 'expired' || (type === 'deregistered' && isCrashReason(readReason(reason)));
}

/** Returns whether an instance left during its own safe restart or that of its node, so that it is expected to register again. */
export function leftToRestart({ type, previous }: RegistryEvent): boolean {
  return type === 'deregistered' && holdersOf(previous?.maintenance).some(isRestart);
}

/** Returns whether the process ended with exit code 0, as a short job does. */
export function hasSucceeded(event: RegistryEvent): boolean {
  const reason = event.type === 'deregistered' ? readReason(event.reason) : undefined;
  return reason?.kind === 'exit' && !isCrashReason(reason);
}

/** Returns whether an operator had drained an instance before the event. A restart expects its instance back. */
export function wasRetired({ previous }: RegistryEvent): boolean {
  const holders = holdersOf(previous?.maintenance);
  return holders.length > 0 && !holders.some(isRestart);
}

export function isShortLife(event: RegistryEvent): boolean {
  const { type, instance } = event;
  const hasStopped = type === 'deregistered' || instance.status === 'unhealthy';
  return hasStopped && endMsOf(event) < instance.registeredAtMs + shortLifeMs;
}

/**
 * Estimates when an instance stopped. An instance that never sent a heartbeat may have run until its first heartbeat
 * was due.
 */
export function endMsOf({ type, instance, atMs }: RegistryEvent): number {
  if (type === 'deregistered' || instance.registration.source) return atMs;
  if (instance.checks) return unhealthySince(instance);
  const { lastHeartbeatMs, registration } = instance;
  return hasSentHeartbeat(instance) ? lastHeartbeatMs : lastHeartbeatMs + registration.ttl.heartbeat_interval * 1_000;
}

/**
 * Estimates until when an expired instance ran. Checks notice a failure up to one interval and one timeout late. As
 * with heartbeats, an instance counts as running during its first interval after it became ready.
 */
export function ranUntilMs(expiry: RegistryEvent, readyMs = expiry.instance.registeredAtMs): number {
  const { registration } = expiry.instance;
  if (!registration.checks) return endMsOf(expiry);
  const lateMs = Math.max(...registration.checks.map(({ interval, timeout }) => interval + timeout)) * 1_000;
  return Math.min(expiry.atMs, Math.max(readyMs + lateMs, endMsOf(expiry) - lateMs));
}

/**
 * Returns when an instance's checks made it unhealthy, or otherwise when it becomes unhealthy without a further
 * heartbeat. The time is by the leader's clock. Only the history knows when the instance of a source became unhealthy,
 * so the result for such an instance is the earliest possible time.
 */
export function unhealthySince({ lastHeartbeatMs, registration, checks }: Instance): number {
  if (registration.source) return lastHeartbeatMs;
  const failedMs = checks?.flatMap(({ status, sinceMs }) => (status === 'critical' ? sinceMs : [])) ?? [];
  if (failedMs.length > 0) return Math.min(...failedMs);
  return lastHeartbeatMs + registration.ttl.unhealthy_after * 1_000;
}

/**
 * Returns whether an instance has sent a heartbeat since its registration. It is also true for permanent instances,
 * instances with checks and instances of a source.
 */
export function hasSentHeartbeat({ registeredAtMs, lastHeartbeatMs, registration }: Instance): boolean {
  return (
    lastHeartbeatMs !== registeredAtMs || Boolean(registration.checks || registration.permanent || registration.source)
  );
}
