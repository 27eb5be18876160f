import { Counter, Gauge, Histogram, Registry } from '@prometheus-io/client';
import type { MemberMetrics } from '../../../member/context/member-metrics.ts';
import { type GuardedPart, guardedParts } from '../../../shared/base/report-guard.ts';
import { processScheduler } from '../../../shared/base/runtime/scheduler.ts';
import { SharedWork } from '../../../shared/base/runtime/shared-work.ts';
import type { ClusterService, RegistryService } from '../../../shared/model/service.ts';
import { RegistryError } from '../../../shared/replicated/errors.ts';
import type { SourceRecord } from '../../../shared/replicated/sources/sources.ts';
import { type ApiMetrics, type Protocol, type XdsMetrics, xdsResourceTypes } from './api-metrics.ts';
import { memberGauges } from './member-gauges.ts';
import { RequestCounts, seconds } from './request-counts.ts';
import { renderingServices, type ScrapedStates } from './service-metrics.ts';
import { addSourceGauges } from './source-gauges.ts';
import { SuccessWindow } from './success-window.ts';
import { addVerdictGauges } from './verdict-gauges.ts';

/** Returns the current values of gauges, by their names without `manifest_`. It is called at each scrape. */
export type GaugeReader = () => Readonly<Record<string, number>>;

export interface MetricDescription {
  readonly name: string;
  readonly type: string;
  readonly labelNames: readonly string[];
  readonly help: string;
}

/**
 * How long a scrape waits for the health report. Prometheus gives up after about ten seconds, and must get the other
 * metrics in time even if no member responds.
 */
const healthTimeoutMs = 2_000;

/**
 * All metrics that `GET /v1/metrics` returns. They are kept in their own Prometheus registry, not in the global one.
 */
export class PrometheusMetrics implements MemberMetrics, ApiMetrics {
  readonly #registry = registryOfProcess();
  readonly #requests = new RequestCounts(this.#registry);
  readonly #writeDuration = this.#histogram(
    'manifest_storage_write_duration_seconds',
    'Time of one synced write to the log',
    seconds,
  );
  readonly #entriesPerWrite = this.#histogram(
    'manifest_storage_write_entries',
    'Log entries in one synced write',
    [0, 1, 2, 4, 8, 16, 32, 64, 128, 256, 512],
  );
  readonly #bytesPerWrite = this.#histogram(
    'manifest_storage_write_bytes',
    'Payload bytes in one synced write',
    [64, 256, 1_024, 4_096, 16_384, 65_536, 262_144, 1_048_576],
  );
  readonly #loopDelay = this.#histogram(
    'manifest_event_loop_delay_seconds',
    'How much later than planned a timer ran',
    seconds,
  );
  readonly #expiries = this.#counter(
    'manifest_expiries_total',
    'Instances whose heartbeats stopped or whose check failed',
    {
      to: ['unhealthy', 'removed'],
    },
  );
  readonly #reportErrors = this.#counter(
    'manifest_report_errors_total',
    'Errors in a part that only feeds reports, after which that part began again',
    { part: guardedParts },
  );
  readonly #rejections = this.#counter(
    'manifest_access_denied_total',
    'Requests without a valid token, or without the right that they need',
    { error: ['unauthorized', 'forbidden'] },
  );
  readonly #handovers = this.#counter(
    'manifest_http_fast_path_handovers_total',
    'Connections that have left the fast path, after a request such as a long poll; their requests cost more CPU time',
  );
  readonly #elections = this.#counter('manifest_elections_total', 'Elections that this member began');
  readonly #leaderChanges = this.#counter('manifest_leader_changes_total', 'Changes of leader that this member saw');
  readonly #snapshots = this.#histogram(
    'manifest_snapshot_duration_seconds',
    'Time to take a snapshot',
    [0.01, 0.05, 0.1, 0.5, 1, 5, 10, 60],
  );
  readonly #forwarded = this.#counter(
    'manifest_forwarded_commands_total',
    'Writes that other members handed to this one',
  );
  readonly xds: XdsMetrics = this.#xdsMetrics();
  readonly #heartbeats: SuccessWindow;
  /** The token of the latest scrape, with which a gateway asks the members for their health. */
  #authToken: string | undefined;
  /** Concurrent scrapes share one rendering, because it takes milliseconds and scrapes are served under any load. */
  readonly #rendering = new SharedWork(
    () => this.#registry.metrics(),
    () => processScheduler.end(),
  );
  #servicesRendering: SharedWork<readonly Buffer[]> | undefined;

  /** @param nowMs a clock that never goes back */
  constructor(nowMs: () => number = () => performance.now()) {
    this.#heartbeats = new SuccessWindow(nowMs);
    const successRate: Gauge = new Gauge({
      name: 'manifest_heartbeat_success_rate',
      help: 'Share of the heartbeats of the last minute that succeeded; 1 without any',
      registers: [this.#registry],
      collect: () => successRate.set(this.#heartbeats.share()),
    });
  }

  #histogram(name: string, help: string, buckets: readonly number[]): Histogram {
    return new Histogram({ name, help, buckets: [...buckets], registers: [this.#registry] });
  }

  /** @param label has the name and all values of the counter's only label */
  #counter(name: string, help: string, label: Readonly<Record<string, readonly string[]>> = {}): Counter<string> {
    const counter = new Counter({ name, help, labelNames: Object.keys(label), registers: [this.#registry] });
    // The counters start at 0, because Prometheus does not see the first increase of a counter that was missing.
    for (const value of Object.values(label).flat()) counter.labels(value).inc(0);
    return counter;
  }

  #xdsMetrics(): XdsMetrics {
    const registers = [this.#registry];
    const byType = { type: xdsResourceTypes };
    const streams = new Gauge({ name: 'manifest_xds_streams', help: 'Open streams of xDS clients', registers });
    const responses = this.#counter('manifest_xds_responses_total', 'Responses sent to xDS clients', byType);
    const rejections = this.#counter('manifest_xds_rejections_total', 'Responses that xDS clients rejected', byType);
    const encodings = this.#counter(
      'manifest_xds_encodings_total',
      'Lists of endpoints that were encoded; streams with the same name and region share one',
    );
    return {
      streams: (change) => streams.inc(change),
      sent: (type) => responses.inc({ type }),
      rejected: (type) => rejections.inc({ type }),
      encoded: () => encodings.inc(),
    };
  }

  /** Adds a gauge for the number of instances with each status. */
  watchServices(cluster: Pick<ClusterService, 'health'>): void {
    const gauge: Gauge<'status'> = new Gauge({
      name: 'manifest_services_total',
      help: 'Listed instances by status',
      labelNames: ['status'],
      registers: [this.#registry],
      collect: async () => {
        gauge.reset();
        const options = { timeoutMs: healthTimeoutMs, authToken: this.#authToken };
        const health = await cluster.health(options).catch(nothingWhenUnavailable);
        if (!health) return;
        gauge.set({ status: 'up' }, health.services_healthy);
        gauge.set({ status: 'unhealthy' }, health.services_unhealthy);
        gauge.set({ status: 'unknown' }, health.services_unknown);
      },
    });
  }

  /** Adds a gauge for the services that need attention. It reads the member's own state, and asks no leader. */
  watchVerdicts(registry: Pick<RegistryService, 'overview'>): void {
    const options = { consistency: 'stale', timeoutMs: healthTimeoutMs } as const;
    addVerdictGauges(
      this.#registry,
      async () => (await registry.overview(options).catch(nothingWhenUnavailable))?.value,
    );
  }

  /** Adds the metrics of services and nodes, which have their own path. Concurrent scrapes share one rendering. */
  watchServiceStates(registry: { serviceStates(): Promise<ScrapedStates | null> }): void {
    this.#servicesRendering = new SharedWork(
      async () => processScheduler.inSlices(renderingServices(await registry.serviceStates())),
      () => processScheduler.end(),
    );
  }

  /** Adds gauges for the size and the age of each source that `read` returns. */
  watchSources(read: () => readonly SourceRecord[]): void {
    addSourceGauges(this.#registry, read);
  }

  /** Adds a gauge `manifest_NAME` for each value that `read` returns. */
  watchMember(read: GaugeReader): void {
    for (const name of Object.keys(read())) {
      const gauge: Gauge = new Gauge({
        name: `manifest_${name}`,
        help: memberGauges[name] ?? `Of this member: ${name.replaceAll('_', ' ')}`,
        registers: [this.#registry],
        collect: () => gauge.set(read()[name] ?? Number.NaN),
      });
    }
  }

  /**
   * Lists the metrics for the table of docs/metrics.md. The cast is needed because the library's types omit
   * `labelNames`.
   */
  describe(): readonly MetricDescription[] {
    return this.#registry.getMetricsAsArray() as unknown as MetricDescription[];
  }

  get contentType(): string {
    return this.#registry.contentType;
  }

  render(authToken?: string): Promise<string> {
    this.#authToken = authToken;
    return this.#rendering.result();
  }

  renderServices(): Promise<readonly Buffer[]> | undefined {
    return this.#servicesRendering?.result();
  }

  served(protocol: Protocol, endpoint: string, method: string, status: number, durationSeconds: number): void {
    this.#requests.add(protocol, endpoint, method, status, durationSeconds);
  }

  heartbeatsServed(succeeded: number, failed: number): void {
    this.#heartbeats.add(succeeded, failed);
  }

  rejected(error: 'unauthorized' | 'forbidden'): void {
    this.#rejections.inc({ error });
  }

  handedOver(): void {
    this.#handovers.inc();
  }

  writeCompleted(durationMs: number, entries: number, sizeBytes: number): void {
    this.#writeDuration.observe(durationMs / 1_000);
    this.#entriesPerWrite.observe(entries);
    this.#bytesPerWrite.observe(sizeBytes);
  }

  eventLoopDelay(delayMs: number): void {
    this.#loopDelay.observe(delayMs / 1_000);
  }

  expired(to: 'unhealthy' | 'removed', count: number): void {
    this.#expiries.inc({ to }, count);
  }

  electionStarted(): void {
    this.#elections.inc();
  }

  leaderChanged(): void {
    this.#leaderChanges.inc();
  }

  snapshotTaken(durationMs: number): void {
    this.#snapshots.observe(durationMs / 1_000);
  }

  forwarded(count: number): void {
    this.#forwarded.inc(count);
  }

  reportFailed(part: GuardedPart, count: number): void {
    this.#reportErrors.inc({ part }, count);
  }
}

/** Ignores a failed health query, so that a gateway that reaches no member still reports its other metrics. */
function nothingWhenUnavailable(error: unknown): null {
  if (error instanceof RegistryError) return null;
  throw error;
}

function registryOfProcess(): Registry {
  const registry = new Registry();
  const help = 'When this process started, in seconds since 1970';
  new Gauge({ name: 'process_start_time_seconds', help, registers: [registry] }).set(performance.timeOrigin / 1_000);
  return registry;
}
