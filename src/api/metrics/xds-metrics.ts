import { Counter, Gauge, type Registry } from 'prom-client';
import { type XdsMetrics, xdsResourceTypes } from './api-metrics.ts';

/** Adds the metrics of xDS to a registry. */
export function xdsMetricsIn(registry: Registry): XdsMetrics {
  const registers = [registry];
  const byType = (name: string, help: string) => {
    const counter = new Counter({ name, help, labelNames: ['type'], registers });
    // The counters start at 0, because Prometheus does not see the first increase of a counter that was missing.
    for (const type of xdsResourceTypes) counter.inc({ type }, 0);
    return counter;
  };
  const streams = new Gauge({ name: 'manifest_xds_streams', help: 'Open streams of xDS clients', registers });
  const responses = byType('manifest_xds_responses_total', 'Responses sent to xDS clients');
  const rejections = byType('manifest_xds_rejections_total', 'Responses that xDS clients rejected');
  const encodings = new Counter({
    name: 'manifest_xds_encodings_total',
    help: 'Lists of endpoints that were encoded; streams with the same name and region share one',
    registers,
  });
  return {
    streams: (change) => streams.inc(change),
    sent: (type) => responses.inc({ type }),
    rejected: (type) => rejections.inc({ type }),
    encoded: () => encodings.inc(),
  };
}
