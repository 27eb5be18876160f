import { InstanceTarget } from '../../../src/cli/drain/instance-target.ts';
import { NodeTarget } from '../../../src/cli/drain/node-target.ts';
import { restart } from '../../../src/cli/drain/restart.ts';
import type { DrainClient, DrainRequest } from '../../../src/cli/drain/target.ts';
import { tooFewInstances } from '../../../src/shared/model/drains/refusal.ts';
import type { HistoryPage, PastChange } from '../../../src/shared/model/history.ts';
import type { HealthReport, ReadResponse, ServiceSummary } from '../../../src/shared/model/service.ts';
import { shortfallOf } from '../../../src/shared/replicated/drains/guard.ts';
import { RegistryError } from '../../../src/shared/replicated/errors.ts';
import { nodeNameOf } from '../../../src/shared/replicated/nodes/nodes.ts';
import type { InstanceRecord, MaintenanceUpdate } from '../../../src/shared/replicated/records.ts';
import type { SourceRecord } from '../../../src/shared/replicated/sources/sources.ts';
import { ManualTime } from '../../agent/services/manual-time.ts';

interface Start {
  readonly name?: string;
  readonly id?: string;
  readonly node?: string;
  readonly waitMs?: number;
  readonly request?: DrainRequest;
  readonly words?: readonly string[];
  /** What the command does. It returns its exit code, or `null` if it cannot start. */
  readonly command?: () => number | null;
}

/**
 * Records that a test changes by hand, behind the real rule of the guard, in virtual time.
 * It lets any run take over a drain. The simulated fleet tests the command against the real rules for runs.
 */
export class ScriptedRegistry {
  readonly time = new ManualTime();
  /** Every write that has arrived, including the refused ones. */
  readonly writes: object[] = [];
  /** While this error is set, all calls fail with it. */
  failure: RegistryError | null = null;
  /** If true, the next write is applied, but its response is lost. */
  losesResponse = false;
  /** The hosts whose ports refuse connections. */
  refusingHosts: readonly string[] = [];
  /** The hosts at whose ports a process reacts. */
  answeringHosts: readonly string[] = [];
  /** What the catalog says about every service. With an error, only the catalog fails. */
  summary: Partial<ServiceSummary> | RegistryError = {};
  /** The listed sources. With an error, only their list fails. */
  sources: () => readonly Partial<SourceRecord>[] | RegistryError = () => [];
  readonly #records = new Map<string, InstanceRecord>();
  readonly #changes: (Pick<PastChange, 'type' | 'at' | 'reason'> & {
    revision?: number;
    record: (InstanceRecord & { changed?: string[] }) | undefined;
  })[] = [];
  readonly #waiting = new Set<() => void>();
  /** The ids whose drain a restart holds, each with whether it had another drain before. */
  readonly #restarting = new Map<string, boolean>();
  /** The run that has begun the drain of each id. A run cancels no other drain. */
  readonly #begunBy = new Map<string, string | undefined>();
  #counter = 0;

  /** Registers an instance with a new lease. An earlier drain stays. */
  register(id: string, fields: Partial<InstanceRecord> = {}): void {
    this.change(id, {
      name: 'billing',
      id,
      version: '1.0.0',
      interfaces: {},
      metadata: { min_up: 2 },
      ttl: { heartbeat_interval: 10, unhealthy_after: 30, remove_after: 60 },
      status: 'up',
      last_heartbeat: String(++this.#counter),
      registered_at: '',
      revision: this.#counter,
      lease_id: this.#counter,
      ...(this.#restarting.has(id) && { draining: true }),
      ...fields,
    });
    this.#note('registered', id);
  }

  get now(): string {
    return new Date(this.time.monotonicMs()).toISOString();
  }

  crash(id: string, reason: string): void {
    const record = this.#records.get(id);
    this.#changes.unshift({
      type: 'deregistered',
      at: this.now,
      record,
      reason,
      revision: (record?.revision ?? 0) + 1,
    });
    this.#records.delete(id);
  }

  #note(type: PastChange['type'], id: string): void {
    this.#changes.unshift({ type, at: this.now, record: this.#records.get(id) });
  }

  change(id: string, fields: Partial<InstanceRecord>): void {
    this.#records.set(id, { ...this.#records.get(id), ...fields } as InstanceRecord);
    for (const wake of this.#waiting) wake();
  }

  /** Leaves the drain of an earlier restart behind. */
  failRestart(id: string): void {
    this.#restarting.set(id, false);
    this.change(id, { draining: true });
  }

  deregister(id: string): void {
    this.#note('deregistered', id);
    this.#records.delete(id);
    for (const wake of this.#waiting) wake();
  }

  loseData(): void {
    this.#records.clear();
    this.#changes.length = 0;
    for (const wake of this.#waiting) wake();
  }

  /** Sends a heartbeat for each id, which no watch reports, and lets ten seconds pass. */
  async heartbeat(...ids: readonly string[]): Promise<void> {
    for (const id of ids)
      this.#records.set(id, { ...this.#records.get(id), last_heartbeat: String(++this.#counter) } as InstanceRecord);
    await this.time.pass(10_000);
  }

  get draining(): string[] {
    return this.#all(({ draining }) => draining === true).map(({ id }) => id);
  }

  #all(matches: (record: InstanceRecord) => boolean): InstanceRecord[] {
    return [...this.#records.values()].filter(matches);
  }

  #read(matches: (record: InstanceRecord) => boolean): InstanceRecord[] {
    if (this.failure) throw this.failure;
    return this.#all(matches);
  }

  #write(
    { run, ...update }: DrainRequest & Pick<MaintenanceUpdate, 'draining' | 'run'>,
    records: InstanceRecord[],
  ): void {
    if (run?.step === 'renew' || run?.step === 'abandon') return;
    this.writes.push(update);
    if (records.length === 0) throw new RegistryError('service_not_found', 'Not found.');
    for (const { name, id } of update.draining && !update.force ? records : []) {
      const shortfall = shortfallOf(
        this.#all((each) => each.name === name),
        [id],
        update.min_up,
      );
      if (shortfall) throw tooFewInstances(shortfall);
    }
    for (const { id, draining = false } of records) {
      if (this.#restarting.has(id) === update.draining) continue;
      if (run?.step === 'cancel' && this.#begunBy.get(id) !== run.id) continue;
      this.#begunBy.set(id, run?.id);
      this.change(id, {
        draining: update.draining || this.#restarting.get(id) || undefined,
        revision: ++this.#counter,
      });
      if (update.draining) this.#restarting.set(id, draining);
      else this.#endRestart(id);
    }
    if (!this.losesResponse) return;
    this.losesResponse = false;
    throw new RegistryError('outcome_unknown', 'The response was lost.');
  }

  #endRestart(id: string): void {
    this.#restarting.delete(id);
    const record = { ...(this.#records.get(id) as InstanceRecord), changed: ['draining'] };
    this.#changes.unshift({ type: 'updated', at: this.now, revision: record.revision, record });
  }

  readonly client: DrainClient = {
    calls: {
      health: async () => ({ uptime_seconds: 86_400 }) as HealthReport,
      sources: {
        list: async () => {
          const value = this.sources();
          if (value instanceof RegistryError) throw value;
          return { value } as ReadResponse<readonly SourceRecord[]>;
        },
      },
    },
    catalog: async () => {
      if (this.summary instanceof RegistryError) throw this.summary;
      return [this.summary as ServiceSummary];
    },
    getInstances: async (name, { instance_id } = {}) =>
      this.#read((each) => each.name === name && each.id === (instance_id ?? each.id)),
    list: async ({ services, metadata } = {}) =>
      this.#read((each) => services?.includes(each.name) ?? nodeNameOf(each) === metadata?.manifest_node),
    search: async (text) =>
      this.#read(({ interfaces = {} }) => Object.values(interfaces).some((address) => address.includes(text))).map(
        ({ name, id }) => ({ kind: 'instance', service: name, instance: id, match: text }),
      ),
    history: async ({ instance_id, types } = {}) =>
      ({
        changes: this.#changes.filter(
          ({ type, record }) => record?.id === (instance_id ?? record?.id) && (types?.includes(type) ?? true),
        ),
      }) as unknown as HistoryPage,
    setMaintenance: async (update) => {
      this.#write(
        update,
        this.#read(({ id }) => id === update.id),
      );
      const { draining = false, revision = 0 } = this.#records.get(update.id) ?? {};
      return { ...update, draining, weight: 100, revision };
    },
    // The instance with the id `native` names a node in its metadata, but no agent has registered it.
    setNodeMaintenance: async (update) => {
      const instances = this.#read((each) => nodeNameOf(each) === update.node.toLowerCase() && each.id !== 'native');
      this.#write(update, instances);
      const revision = Math.max(...instances.map(({ id }) => this.#records.get(id)?.revision ?? 0));
      return { ...update, instances, revision };
    },
  };

  #next(signal?: AbortSignal): Promise<void> {
    return new Promise((resolve) => {
      this.#waiting.add(resolve);
      signal?.addEventListener('abort', () => resolve());
    });
  }

  /** Starts a restart. Its `end` is `null` while it runs, and then `done` or its error. */
  start({
    name = 'billing',
    id = 'b-1',
    node,
    waitMs,
    request = {},
    words = ['restart'],
    command = () => 0,
  }: Start = {}) {
    const stopping = new AbortController();
    const run = { lines: [] as string[], commands: 0, end: null as unknown, stop: () => stopping.abort(143) };
    const shared = {
      client: this.client,
      facilities: this.time,
      request,
      stayUpMs: 0,
      undoLine: () => 'UNDO',
      report: (line: string) => run.lines.push(line),
      wallMs: this.time.monotonicMs,
      refuses: async ({ host }: { host: string }) => this.refusingHosts.includes(host),
      answers: async ({ host }: { host: string }) => this.answeringHosts.includes(host),
      stopped: stopping.signal,
    };
    const follow = () => ({ next: (signal?: AbortSignal) => this.#next(signal), close: () => {} });
    restart({
      ...shared,
      target: node ? new NodeTarget(node, shared) : new InstanceTarget({ name, id }, shared),
      patience: waitMs === undefined ? undefined : { waitMs, text: `${waitMs / 1_000}s`, follow },
      command: words,
      async run() {
        run.commands++;
        const exitCode = command();
        return { exitCode: exitCode ?? 126, hasStarted: exitCode !== null };
      },
    }).then(
      () => (run.end = 'done'),
      (error) => (run.end = error),
    );
    return run;
  }
}
