import { Gauge, type Registry } from '@prometheus-io/client';
import type { Overview } from '../../../shared/model/overview.ts';
import { verdictsOf } from '../../../shared/model/verdict.ts';

/** Only the worst services get series of their own, so that a large outage does not flood Prometheus. */
const maxServices = 100;

/**
 * Adds the gauges for the services that need attention. The series of a service disappears with its problem.
 * @param read returns `undefined` if the member cannot respond, and the gauges then have no value
 */
export function addVerdictGauges(registry: Registry, read: () => Promise<Overview | undefined>): void {
  const each: Gauge<'service' | 'environment' | 'state'> = new Gauge({
    name: 'manifest_service_needs_attention',
    help: `1 for each verdict that needs attention, of the ${maxServices} worst services`,
    labelNames: ['service', 'environment', 'state'],
    registers: [registry],
    async collect() {
      const problems = (await read())?.problems.slice(0, maxServices) ?? [];
      each.reset();
      for (const { service, verdict } of problems) {
        for (const { needs_attention, environment = '', state } of verdict ? verdictsOf(verdict) : []) {
          if (needs_attention) each.set({ service, environment, state }, 1);
        }
      }
    },
  });
  const failed: Gauge<'service' | 'environment'> = new Gauge({
    name: 'manifest_service_failed_calls',
    help: `Failed attempts in the latest reports of callers that raise an alarm, for the ${maxServices} worst services`,
    labelNames: ['service', 'environment'],
    registers: [registry],
    async collect() {
      const problems = (await read())?.problems.slice(0, maxServices) ?? [];
      failed.reset();
      for (const { service, verdict } of problems) {
        for (const { failing_calls, environment = '' } of verdict ? verdictsOf(verdict) : []) {
          if (failing_calls) failed.set({ service, environment }, failing_calls.failures);
        }
      }
    },
  });
}
