import { Counter, Gauge, Histogram, Registry } from 'prom-client';
import { type GuardedPart, guardedParts } from '../../base/report-guard.ts';
import { processScheduler } from '../../base/runtime/scheduler.ts';
import { SharedWork } from '../../base/runtime/shared-work.ts';
import type { MemberMetrics } from '../../member/context/member-metrics.ts';
import { RegistryError } from '../../model/errors.ts';
import type { ClusterService, RegistryService } from '../../model/service.ts';
import type { SourceRecord } from '../../model/sources/sources.ts';
import type { ApiMetrics, Protocol, XdsMetrics } from './api-metrics.ts';
import { memberGauges } from './member-gauges.ts';
import { RequestCounts, seconds } from './request-counts.ts';
import { renderingServices, type ScrapedStates } from './service-metrics.ts';
import { addSourceGauges } from './source-gauges.ts';
import { SuccessWindow } from './success-window.ts';
import { addVerdictGauges } from './verdict-gauges.ts';
import { xdsMetricsIn } from './xds-metrics.ts';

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
 * All metrics that `GET /v1/metrics` returns. They are kept in their own prom-client registry, not in the global one.
 */
export class PrometheusMetrics implements MemberMetrics, ApiMetrics {
  readonly xds: XdsMetrics;
  readonly #registry = new Registry();
  readonly #requests: RequestCounts;
  readonly #writeDuration: Histogram;
  readonly #entriesPerWrite: Histogram;
  readonly #bytesPerWrite: Histogram;
  readonly #loopDelay: Histogram;
  readonly #expiries: Counter;
  readonly #rejections: Counter;
  readonly #elections: Counter;
  readonly #leaderChanges: Counter;
  readonly #snapshots: Histogram;
  readonly #reportErrors: Counter<'part'>;
  readonly #forwarded: Counter;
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
    const registers = [this.#registry];
    new Gauge({
      name: 'process_start_time_seconds',
      help: 'When this process started, in seconds since 1970',
      registers,
    }).set(performance.timeOrigin / 1_000);
    this.#requests = new RequestCounts(this.#registry);
    this.#writeDuration = new Histogram({
      name: 'manifest_storage_write_duration_seconds',
      help: 'Time of one synced write to the log',
      buckets: [...seconds],
      registers,
    });
    this.#entriesPerWrite = new Histogram({
      name: 'manifest_storage_write_entries',
      help: 'Log entries in one synced write',
      buckets: [0, 1, 2, 4, 8, 16, 32, 64, 128, 256, 512],
      registers,
    });
    this.#bytesPerWrite = new Histogram({
      name: 'manifest_storage_write_bytes',
      help: 'Payload bytes in one synced write',
      buckets: [64, 256, 1_024, 4_096, 16_384, 65_536, 262_144, 1_048_576],
      registers,
    });
    this.#loopDelay = new Histogram({
      name: 'manifest_event_loop_delay_seconds',
      help: 'How much later than planned a timer ran',
      buckets: [...seconds],
      registers,
    });
    this.#expiries = new Counter({
      name: 'manifest_expiries_total',
      help: 'Instances whose heartbeats stopped',
      labelNames: ['to'],
      registers,
    });
    // The counters start at 0, because Prometheus does not see the first increase of a counter that was missing.
    for (const to of ['unhealthy', 'removed']) this.#expiries.inc({ to }, 0);
    this.#reportErrors = new Counter({
      name: 'manifest_report_errors_total',
      help: 'Errors in a part that only feeds reports, after which that part began again',
      labelNames: ['part'],
      registers,
    });
    for (const part of guardedParts) this.#reportErrors.inc({ part }, 0);
    this.#rejections = new Counter({
      name: 'manifest_access_denied_total',
      help: 'Requests without a valid token, or without the right that they need',
      labelNames: ['error'],
      registers,
    });
    for (const error of ['unauthorized', 'forbidden']) this.#rejections.inc({ error }, 0);
    this.#elections = new Counter({
      name: 'manifest_elections_total',
      help: 'Elections that this member began',
      registers,
    });
    this.#leaderChanges = new Counter({
      name: 'manifest_leader_changes_total',
      help: 'Changes of leader that this member saw',
      registers,
    });
    this.#snapshots = new Histogram({
      name: 'manifest_snapshot_duration_seconds',
      help: 'Time to take a snapshot',
      buckets: [0.01, 0.05, 0.1, 0.5, 1, 5, 10, 60],
      registers,
    });
    this.#forwarded = new Counter({
      name: 'manifest_forwarded_commands_total',
      help: 'Writes that other members handed to this one',
      registers,
    });
    this.xds = xdsMetricsIn(this.#registry);
    const successRate: Gauge = new Gauge({
      name: 'manifest_heartbeat_success_rate',
      help: 'Share of the heartbeats of the last minute that succeeded; 1 without any',
      registers,
      collect: () => successRate.set(this.#heartbeats.share()),
    });
  }

  /** Adds a gauge for the number of instances with each status. */
  watchServices(cluster: Pick<ClusterService, 'health'>): void {
    const gauge: Gauge = new Gauge({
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
   * Lists the metrics for the table of docs/metrics.md. The cast is needed because prom-client's types omit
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
