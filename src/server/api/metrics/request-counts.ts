import { Counter, type Histogram, type Registry } from '@prometheus-io/client';
import type { Protocol } from './api-metrics.ts';

/** The upper bounds of the histogram buckets for short durations. */
export const seconds: readonly number[] = [0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5];

const durationName = 'manifest_http_request_duration_seconds';

interface Series {
  readonly protocol: Protocol;
  readonly endpoint: string;
  readonly method: string;
  /** The number of requests with each status since the last scrape. */
  readonly byStatus: Map<number, number>;
  /** The number of requests in each bucket of `seconds`, and in a last bucket for `+Inf`. */
  readonly buckets: Float64Array;
  sumSeconds: number;
}

/**
 * Counts requests in plain numbers, and passes them to the library only at a scrape. Updating the library's labelled
 * metrics for each request would take a tenth of the time of a lookup.
 */
export class RequestCounts {
  readonly #byEndpoint = new Map<string, Series[]>();

  constructor(registry: Registry) {
    const counter = (name: string, help: string, protocol: Protocol, labelNames: readonly string[]) =>
      new Counter({
        name,
        help,
        labelNames,
        registers: [registry],
        collect() {
          for (const { endpoint, method, byStatus } of seriesOf(protocol)) {
            const labels = { REST: [endpoint, method], gRPC: [endpoint], DNS: [] }[protocol];
            for (const [status, count] of byStatus) this.labels(...labels, String(status)).inc(count);
            byStatus.clear();
          }
        },
      });
    const seriesOf = (protocol: Protocol) =>
      [...this.#byEndpoint.values()].flat().filter((series) => series.protocol === protocol);
    counter('manifest_http_requests_total', 'HTTP requests', 'REST', ['endpoint', 'method', 'status']);
    const duration = { name: durationName, help: 'Time from the request to the response', type: 'histogram' };
    const get = async () => ({ ...duration, values: seriesOf('REST').flatMap(samplesOf) });
    registry.registerMetric({ ...duration, labelNames: ['endpoint', 'method'], get } as unknown as Histogram);
    counter('manifest_grpc_requests_total', 'gRPC calls', 'gRPC', ['method', 'code']);
    counter('manifest_dns_queries_total', 'DNS queries', 'DNS', ['code']);
  }

  add(protocol: Protocol, endpoint: string, method: string, status: number, durationSeconds: number): void {
    const all = this.#byEndpoint.get(endpoint) ?? [];
    let series = all.find((each) => each.method === method);
    if (!series) {
      const buckets = new Float64Array(seconds.length + 1);
      series = { protocol, endpoint, method, byStatus: new Map(), buckets, sumSeconds: 0 };
      this.#byEndpoint.set(endpoint, [...all, series]);
    }
    series.byStatus.set(status, (series.byStatus.get(status) ?? 0) + 1);
    let bucket = 0;
    while (bucket < seconds.length && durationSeconds > (seconds[bucket] as number)) bucket++;
    (series.buckets[bucket] as number)++;
    series.sumSeconds += durationSeconds;
  }
}

function samplesOf({ endpoint, method, buckets, sumSeconds }: Series): object[] {
  const labels = { endpoint, method };
  let count = 0;
  const cumulated = Array.from(buckets, (each, at) => {
    count += each;
    return { metricName: `${durationName}_bucket`, labels: { le: seconds[at] ?? '+Inf', ...labels }, value: count };
  });
  return [
    ...cumulated,
    { metricName: `${durationName}_sum`, labels, value: sumSeconds },
    { metricName: `${durationName}_count`, labels, value: count },
  ];
}
