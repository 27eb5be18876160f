import { RegistryError } from '../model/errors.ts';
import type { RegistryService } from '../model/service.ts';
import { statusOf } from './error-table.ts';
import type { ApiMetrics } from './metrics/api-metrics.ts';

export type HeartbeatService = Pick<RegistryService, 'heartbeat' | 'heartbeats'>;

/** Passes heartbeats on and reports what became of them. */
export function countHeartbeats(registry: RegistryService, metrics: ApiMetrics | undefined): HeartbeatService {
  if (!metrics) return registry;
  return {
    async heartbeat(target, options) {
      try {
        const result = await registry.heartbeat(target, options);
        metrics.heartbeatsServed(1, 0);
        return result;
      } catch (error) {
        if (!isCallersMistake(error)) metrics.heartbeatsServed(0, 1);
        throw error;
      }
    },
    async heartbeats(targets, options) {
      try {
        const result = await registry.heartbeats(targets, options);
        const failed = result.failed.filter(({ error }) => error !== 'validation_error');
        metrics.heartbeatsServed(result.renewed, failed.length);
        return result;
      } catch (error) {
        if (!isCallersMistake(error)) metrics.heartbeatsServed(0, targets.length);
        throw error;
      }
    },
  };
}

/** A request that names no instance, or no token, says nothing about the health of the fleet. */
function isCallersMistake(error: unknown): boolean {
  if (!(error instanceof RegistryError)) return false;
  const { http } = statusOf(error);
  return http >= 400 && http <= 403;
}
