import { cpSync, mkdirSync, readdirSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { waitFor } from '../harness/wait-for.ts';
import type { LockCounts } from '../simulation/locks/lock-clients.ts';
import type { Fault } from './fault.ts';
import { readAllAtTheEnd } from './final-reads.ts';
import type { LeaseCounts } from './leases.ts';
import type { ObserverCounts } from './observers/observers.ts';
import { fitsInto, plan } from './plan.ts';
import { sizeMebibytes } from './small-disk.ts';
import { Stage } from './stage.ts';
import { pause, play, progress, type StepReport } from './step.ts';
import type { TrafficCounts } from './traffic.ts';
import { changesIn, checkTraffic, thinness } from './verdict.ts';

const leasesRunOutWithinMs = 180_000;
const locksGrantedWithinMs = 180_000;
const sameStateWithinMs = 180_000;

export interface RunOptions {
  readonly seed: string;
  readonly members: number;
  readonly faults: readonly Fault[];
  /** No step begins later than this. With `null`, the run ends when every fault has happened once. */
  readonly lastsMs: number | null;
  /** How many watches to open besides those of the Python client and the command line. */
  readonly watchers: number;
  readonly say: (line: string) => void;
  /** Ends the run after the step that is under way; it is checked all the same. */
  readonly signal?: AbortSignal;
}

export interface RunReport {
  readonly verdict: 'passed' | 'failed';
  readonly seed: string;
  readonly members: number;
  readonly durationMs: number;
  readonly steps: readonly StepReport[];
  readonly skipped: readonly { readonly fault: string; readonly reason: string }[];
  /** The time was over before these faults had their turn. */
  readonly notReached: readonly string[];
  readonly traffic: TrafficCounts;
  readonly leases: LeaseCounts;
  readonly locks: LockCounts;
  readonly history: {
    readonly verdict: string;
    readonly operations: number;
    readonly keys: number;
    readonly unknownOutcomes: number;
    readonly undecidedKeys: number;
  };
  /** `null` when the observers did not come to an end. */
  readonly observers: ObserverCounts | null;
  /** Instances of which it was certain, without knowing the order of concurrent writes, what a reader must find. */
  readonly certainKeys: number;
  /** All members have this hash of their state at the end. It is `null` if they did not converge. */
  readonly stateHash: string | null;
  readonly violations: readonly string[];
  /** This directory has the history and the members' logs after a failure. */
  readonly keptIn: string | null;
}

/** Runs a cluster under planned faults, and checks all that its clients saw. */
export async function runChaos(options: RunOptions): Promise<RunReport> {
  const beganMs = performance.now();
  const { say } = options;
  const onSmallDisk = options.faults.filter(({ needsSmallDisk }) => needsSmallDisk).map(({ name }) => name);
  if (onSmallDisk.length > 0) {
    say(
      `for ${onSmallDisk.join(' and ')}, a run as root mounts a tmpfs of ${sizeMebibytes} MiB below ${tmpdir()}, ` +
        'and unmounts it at the end',
    );
  }
  say(`starting ${options.members} members`);
  const stage = await Stage.set(options.seed, options.members, onSmallDisk.length > 0);
  try {
    const { smallDisk } = stage.cluster;
    const skipped = typeof smallDisk === 'string' ? onSmallDisk.map((fault) => ({ fault, reason: smallDisk })) : [];
    for (const { fault, reason } of skipped) say(`skipped ${fault}: ${reason}`);
    const possible = options.faults.filter(({ name }) => !skipped.some(({ fault }) => fault === name));
    say(`starting the clients and ${options.watchers} watches`);
    await stage.observers.start(options.watchers);
    const { steps, begun } = await playAll(stage, possible, options);
    // A run with a time limit answers only for the faults that had their turn.
    const faults = options.lastsMs === null ? possible : possible.filter((fault) => begun.has(fault));
    say('the faults are over; waiting for the last leases to expire');
    const end = await comeToRest(stage);
    say('checking what the clients saw');
    const { traffic } = stage;
    const changes = changesIn(faults);
    const checkResult = checkTraffic(traffic, changes);
    stage.locks.histories.check();
    stage.drains.check();
    if (stage.drains.history.responses === 0) traffic.violation('no guarded drain got a response');
    const leases = stage.leases.counts;
    for (const reason of thinness(steps, faults, traffic.counts, leases, end.certainKeys)) traffic.violation(reason);
    const hasFailed = traffic.violations.length > 0;
    return {
      verdict: hasFailed ? 'failed' : 'passed',
      seed: options.seed,
      members: options.members,
      durationMs: performance.now() - beganMs,
      steps,
      skipped,
      notReached: possible.filter((fault) => !faults.includes(fault)).map(({ name }) => name),
      traffic: traffic.counts,
      leases,
      locks: stage.locks.counts,
      history: {
        verdict: checkResult.verdict,
        operations: checkResult.operations,
        keys: checkResult.keys,
        unknownOutcomes: checkResult.unknownOutcomes,
        undecidedKeys: checkResult.undecidedKeys.length,
      },
      ...end,
      violations: traffic.violations,
      keptIn: hasFailed ? keep(stage, options.seed, { ...changes }) : null,
    };
  } finally {
    await stage.observers.close();
    await stage.cluster.stop();
  }
}

async function playAll(
  stage: Stage,
  faults: readonly Fault[],
  options: RunOptions,
): Promise<{ readonly steps: readonly StepReport[]; readonly begun: ReadonlySet<Fault> }> {
  const reports: StepReport[] = [];
  const begun = new Set<Fault>();
  const startedMs = performance.now();
  const leftMs = () => startedMs + (options.lastsMs ?? Number.POSITIVE_INFINITY) - performance.now();
  stage.start();
  await progress(stage, startedMs, 'before any fault');
  for (const step of faults.length > 0 ? plan(options.seed, faults) : []) {
    if (!fitsInto(leftMs(), step, faults)) continue;
    const names = step.faults.map(({ name }) => name).join(' with ');
    options.say(`step ${step.number}: ${names}`);
    for (const fault of step.faults) begun.add(fault);
    try {
      const report = await play(stage, options.seed, step);
      reports.push(report);
      options.say(tell(report));
    } catch (error) {
      // What comes after is not what was planned: the run ends, and is checked as far as it went.
      stage.traffic.violation(`step ${step.number}, ${names}: ${messageOf(error)}`);
      break;
    }
    const isOver = options.lastsMs === null ? reports.length >= faults.length : leftMs() <= step.restMs;
    if (isOver || options.signal?.aborted) break;
    await pause(step.restMs);
  }
  return { steps: reports, begun };
}

/** Heals all, ends the clients, and looks at what is left. */
async function comeToRest(stage: Stage): Promise<Pick<RunReport, 'certainKeys' | 'observers' | 'stateHash'>> {
  const { traffic, leases, cluster, observers } = stage;
  const attempt = async <T>(what: string, act: () => Promise<T>, otherwise: T): Promise<T> => {
    try {
      return await act();
    } catch (error) {
      traffic.violation(`${what}: ${messageOf(error)}`);
      return otherwise;
    }
  };
  await attempt('healing', () => stage.heal(), undefined);
  await attempt('locks at the end', () => untilLocksAreGranted(stage), undefined);
  await stage.stopClients();
  await attempt('leases at the end', () => leases.stop(leasesRunOutWithinMs), undefined);
  return {
    certainKeys: await attempt('reading at the end', () => readAllAtTheEnd(stage), 0),
    observers: await attempt('observers', () => observers.finish(), null),
    stateHash: await attempt('states at the end', () => cluster.processes.sameState(sameStateWithinMs), null),
  };
}

/** No fault may leave a lock blocked, so each lock must get a new holder in the healed cluster. */
async function untilLocksAreGranted({ locks }: Stage): Promise<void> {
  locks.isCalm = true;
  const idle = locks.watchGrants();
  await waitFor(async () => idle().length === 0 || undefined, {
    timeoutMs: locksGrantedWithinMs,
    what: 'a new holder of each lock',
  });
}

function keep(
  { cluster, traffic, locks, drains }: Stage,
  seed: string,
  changes: Readonly<Record<string, unknown>>,
): string {
  const directory = join(tmpdir(), `manifest-chaos-${seed}`);
  mkdirSync(directory, { recursive: true });
  traffic.recorder.writeTo(join(directory, 'history.jsonl'), 'registry', changes);
  for (const [name, { recorder, model }] of Object.entries({
    keys: locks.histories.keys,
    locks: locks.histories.locks,
    drains: drains.history,
  }))
    recorder.writeTo(join(directory, `${name}.jsonl`), model.name);
  for (const name of readdirSync(cluster.processes.directory).filter((each) => each.endsWith('.log'))) {
    cpSync(join(cluster.processes.directory, name), join(directory, name));
  }
  return directory;
}

function tell({ step, what, durationMs, recoveryMs, longestGapMs }: StepReport): string {
  const seconds = (ms: number) => `${(ms / 1_000).toFixed(1)} s`;
  return (
    `step ${step} is over (${what}), ${seconds(durationMs)}, ` +
    `serving ${seconds(recoveryMs)} after it, longest time without an acknowledged write ${seconds(longestGapMs)}`
  );
}

function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}
