import type { Access, LoadPlan, LoadResult, Request } from './load/load.ts';
import { median } from './percentiles.ts';
import { cpuSecondsOf } from './process-usage.ts';
import { digits } from './report/table.ts';
import type { Column, Row, Stage, StageSettings } from './scenario.ts';
import type { System } from './systems/system.ts';

/** Which members are asked, each by an equal share. */
export type Via = 'leader' | 'follower' | 'all';

/** One of those that are compared: a system and what it is asked. */
export interface Contender {
  readonly system: System;
  /** The table shows this name, such as `heartbeat, REST`. */
  readonly operation: string;
  readonly request: Request;
  /** Replaces the token or the CA of the system. */
  readonly access?: Access | undefined;
  /** Operations in one request; 1 unless it is a batch. */
  readonly operationsPerRequest?: number;
  /** The numbers of the next run's requests. */
  readonly numbers: () => LoadPlan['numbers'];
  /** Each operation grows the revision by one. */
  readonly growsRevision: boolean;
  /**
   * Looks at the state after a run that began at `startedAt`.
   * @param operations of the run that were acknowledged
   * @throws Error when the state does not show them
   */
  readonly check?: (startedAt: Date, operations: number) => Promise<void>;
}

export interface Case {
  readonly name: string;
  readonly inFlight: number;
  readonly via: Via;
  readonly contenders: readonly Contender[];
  /** The contender that the ratios refer to. By default, there is a ratio to each etcd that is asked without TLS. */
  readonly reference?: Contender | undefined;
  /** Each contender gets this many requests before its first round. The default depends on `inFlight`. */
  readonly warmUpRequests?: number;
  /** A round ends after this many requests instead of a time, so that all systems stay equally warm and equally full. */
  readonly requestsPerRound?: number;
  /** The case measures the first requests of new members, so it has a single round and no warm-up. */
  readonly isCold?: boolean;
}

const throughputColumns: readonly Column[] = [
  { key: 'operationsPerSecond', title: 'ops/s' },
  { key: 'ratio', title: 'ratio' },
  { key: 'spread', title: 'spread' },
  { key: 'p50Ms', title: 'p50', unit: 'ms' },
  { key: 'p99Ms', title: 'p99', unit: 'ms' },
  { key: 'p999Ms', title: 'p99.9', unit: 'ms' },
  { key: 'serverCpuMicros', title: 'CPU per op', unit: 'µs' },
  { key: 'generatorCpuMicros', title: 'generator’s CPU per op', unit: 'µs' },
  { key: 'generator', title: 'generator' },
];

const furtherRatio = 'ratio to ';

/** Adds a column after `spread` for each further ratio that the rows have. */
export function withFurtherRatios(rows: readonly Row[], columns: readonly Column[] = throughputColumns): Column[] {
  const keys = new Set(rows.flatMap(({ values }) => Object.keys(values)).filter((key) => key.startsWith(furtherRatio)));
  const further = [...keys].map((key) => ({ key, title: key }));
  return columns.flatMap((column) => (column.key === 'spread' ? [column, ...further] : [column]));
}

/** The rounds of a system that others are compared with. */
export interface Reference {
  readonly title: string;
  readonly rounds: readonly Round[];
}

/** `ratio` and `spread` refer to the first reference. A row that is no reference itself also gets a ratio to the others. */
export function ratiosOf(own: readonly Round[], references: readonly Reference[], key: string): Row['values'] {
  const [first, ...others] = references;
  const further = references.some(({ rounds }) => rounds === own) ? [] : others;
  return {
    ...ratioOf(own, first?.rounds, key),
    ...Object.fromEntries(
      further.map(({ title, rounds }) => [furtherRatio + title, ratioOf(own, rounds, key).ratio ?? null]),
    ),
  };
}

/** Runs at whose ends a request of each place may be cut off: done, and not acknowledged. */
const cutOffRuns = 2;

/** Requests of the benchmark itself that the systems count: metrics, revisions, readiness. */
const ownRequests = 64;

/**
 * Before the first round of a case, Node.js must compile its code. A warm-up of a fixed time would leave a slower system or
 * machine colder, so all systems get this many requests for each one that is in flight.
 */
const warmUpRequestsPerPlace = 200;

/** A load of a fixed number of requests ends after this time at the latest. */
const countedLoadLimitMs = 600_000;

export type Round = Readonly<Record<string, number>>;

/** The rounds of each contender. The key names its case, its system and its operation. */
type Measurements = Map<string, { readonly rounds: readonly Round[]; readonly generator: string }>;

const keyOf = ({ name }: Case, { system, operation }: Contender): string => `${name}/${labelOf(system)}/${operation}`;

/**
 * Measures all contenders of each case in turn, several rounds, each time with the other systems stopped.
 * @throws Error when the systems' own counts do not agree with what the generators saw
 */
export async function compare(stage: Stage, cases: readonly Case[]): Promise<Row[]> {
  const measured: Measurements = new Map();
  await measureCases(stage, cases, stage.settings.rounds, measured);
  return cases.flatMap((one) => listRows(one, measured));
}

/**
 * Works like `compare`, but with `--previous`, the second half of the rounds has new clusters in the opposite order. The
 * cluster that starts first can be several per cent slower, whichever build it runs.
 */
export async function compareInBothOrders(stage: Stage, start: () => Promise<readonly Case[]>): Promise<Row[]> {
  const { rounds, previous } = stage.settings;
  const cases = await start();
  if (previous === undefined || rounds < 2) return compare(stage, cases);
  const measured: Measurements = new Map();
  await measureCases(stage, cases, Math.ceil(rounds / 2), measured);
  const systems = new Set(cases.flatMap(({ contenders }) => contenders.map(({ system }) => system)));
  await stage.onlyRuns(...systems);
  await stage.end(...systems);
  stage.startsPreviousFirst = true;
  await measureCases(stage, await start(), Math.floor(rounds / 2), measured);
  return cases.flatMap((one) => listRows(one, measured));
}

async function measureCases(
  stage: Stage,
  cases: readonly Case[],
  rounds: number,
  measured: Measurements,
): Promise<void> {
  for (const one of cases) {
    for (let round = 0; round < (one.isCold ? 1 : rounds); round++) {
      // Forwards and backwards in turn, so that neither always follows the other.
      for (const contender of round % 2 === 0 ? one.contenders : one.contenders.toReversed()) {
        const { values, generator } = await measureUnderOneLeader(stage, one, contender, round === 0);
        const key = keyOf(one, contender);
        measured.set(key, { rounds: [...(measured.get(key)?.rounds ?? []), values], generator });
        stage.say(`  ${one.name}, ${labelOf(contender.system)}, ${contender.operation}: ${describe(values)}`);
      }
    }
  }
}

function listRows(one: Case, measured: Measurements): Row[] {
  const found = one.contenders.map((contender) => measured.get(keyOf(one, contender)) ?? { rounds: [], generator: '' });
  const references = referencesOf(
    one,
    found.map(({ rounds }) => rounds),
  );
  return one.contenders.map(({ system, operation, operationsPerRequest = 1 }, i): Row => {
    const { rounds = [], generator = '' } = found[i] ?? {};
    // A batch has many times as many operations in flight as its reference, so a ratio would mislead.
    const comparable = operationsPerRequest === 1 ? references : [];
    const ratio = ratiosOf(rounds, comparable, one.inFlight === 1 ? 'p50Ms' : 'operationsPerSecond');
    const values = { ...mediansOf(rounds), ...ratio, generator };
    return { case: one.name, system: labelOf(system), operation, values, rounds };
  });
}

function referencesOf({ contenders, reference }: Case, rounds: readonly (readonly Round[])[]): Reference[] {
  const chosen = reference ? [reference] : contenders.filter(({ system }) => system.name === 'etcd' && !system.access);
  return chosen.map((contender) => ({
    title:
      labelOf(contender.system) + (contender.operation === chosen[0]?.operation ? '' : ` (${contender.operation})`),
    rounds: rounds[contenders.indexOf(contender)] ?? [],
  }));
}

export function labelOf({ label, name }: System): string {
  return label ?? name;
}

/** The ratio of the medians, and the range of the ratios of the single rounds. */
function ratioOf(own: readonly Round[], reference: readonly Round[] | undefined, key: string): Row['values'] {
  if (!reference || reference === own) return {};
  const divide = (one?: Round, other?: Round) => Number(one?.[key]) / Number(other?.[key]);
  const ratios = own.map((round, i) => divide(round, reference[i]));
  return {
    ratio: divide(mediansOf(own), mediansOf(reference)),
    spread: `${digits(Math.min(...ratios))}–${digits(Math.max(...ratios))}`,
  };
}

function describe(values: Round): string {
  const { operationsPerSecond = 0, p50Ms = 0, p99Ms = 0, serverCpuMicros = 0 } = values;
  return `${operationsPerSecond.toFixed(0)}/s, p50 ${p50Ms.toFixed(2)} ms, p99 ${p99Ms.toFixed(2)} ms, ${serverCpuMicros.toFixed(0)} µs CPU an operation`;
}

/** A run in which an election fell says nothing about the operation: it is done again, so often at most. */
const maxAttempts = 3;

async function measureUnderOneLeader(
  stage: Stage,
  one: Case,
  contender: Contender,
  isFirst: boolean,
): ReturnType<typeof measure> {
  const { system, operation } = contender;
  for (let attempt = 1; ; attempt++) {
    await stage.onlyRuns(system);
    const term = await system.term();
    const measured = await measure(stage, one, contender, isFirst && attempt === 1).then(
      (found) => ({ found }),
      (error: Error) => ({ error }),
    );
    if ((await system.term()) === term || attempt === maxAttempts || one.isCold) {
      if ('error' in measured) throw measured.error;
      return measured.found;
    }
    stage.say(`  ${one.name}, ${operation}: there was an election; once more`);
  }
}

type Length = Pick<LoadPlan, 'durationMs' | 'requests'>;

/** Each round follows a short warm-up, because its system was stopped until then. The first round also follows a long one. */
function lengthsOf(settings: StageSettings, one: Case, isFirst: boolean): { warmUps: Length[]; round: Length } {
  const { inFlight, warmUpRequests = warmUpRequestsPerPlace * inFlight, requestsPerRound, isCold } = one;
  const counted = (requests: number): Length => ({ requests, durationMs: countedLoadLimitMs });
  const [short, round] = requestsPerRound
    ? [counted(requestsPerRound / 10), counted(requestsPerRound)]
    : [{ durationMs: settings.warmUpMs }, { durationMs: settings.durationMs }];
  if (isCold) return { warmUps: [], round };
  return { warmUps: isFirst && warmUpRequests > 0 ? [counted(warmUpRequests), short] : [short], round };
}

/** One run with one system: the others are stopped meanwhile. */
async function measure(
  stage: Stage,
  one: Case,
  contender: Contender,
  isFirst: boolean,
): Promise<{ readonly values: Round; readonly generator: string }> {
  const { inFlight, via } = one;
  const { system, operationsPerRequest = 1 } = contender;
  const request = { ...contender.request, access: contender.access ?? system.access };
  const targets = await targetsOf(system, request.kind, via);
  const { warmUps, round } = lengthsOf(stage.settings, one, isFirst);
  const load = (length: Length) => stage.load({ targets, request, inFlight, ...length, numbers: contender.numbers() });
  const handledBefore = await system.handled();
  const revisionBefore = await system.revision();
  let requests = 0;
  for (const warmUp of warmUps) requests += (await load(warmUp)).operations;
  const startedAt = new Date();
  const cpuBefore = cpuSecondsOf(system.pids());
  const result = await load(round);
  const cpu = cpuSecondsOf(system.pids()) - cpuBefore;
  const slack = cutOffRuns * inFlight;
  requests += result.operations;
  if (request.kind === 'rest' || request.call === 'unary') {
    const handled = await system.handled();
    expectBetween(
      `requests that ${system.name} answered`,
      handled.ok - handledBefore.ok,
      request.kind === 'grpc' && request.lease === 'new' ? 2 * requests : requests,
      slack + ownRequests,
    );
    expectBetween(`requests that ${system.name} failed`, handled.failed - handledBefore.failed, 0, slack);
  }
  if (contender.growsRevision) {
    const grown = (await system.revision()) - revisionBefore;
    expectBetween(`revisions of ${system.name}`, grown, requests, slack);
  }
  await contender.check?.(startedAt, result.operations * operationsPerRequest);
  return { values: roundOf(result, cpu, operationsPerRequest), generator: result.generator };
}

function roundOf(result: LoadResult, serverCpuSeconds: number, operationsPerRequest: number): Round {
  const operations = result.operations * operationsPerRequest;
  return {
    operationsPerSecond: operations / result.seconds,
    p50Ms: result.latencyMs.p50,
    p99Ms: result.latencyMs.p99,
    p999Ms: result.latencyMs.p999,
    worstMs: result.latencyMs.worst,
    serverCpuMicros: (serverCpuSeconds * 1e6) / operations,
    generatorCpuMicros: (result.generatorCpuSeconds * 1e6) / operations,
    operations,
  };
}

/** The generators count what was acknowledged; a few requests that were cut off at the end may have been done besides. */
function expectBetween(what: string, counted: number, acknowledged: number, slack: number): void {
  if (counted >= acknowledged && counted <= acknowledged + slack) return;
  throw new Error(
    `The count of ${what} is ${counted}, and the generator's is ${acknowledged}: at most ${slack} more are explained by requests that were cut off. What was measured is not what was meant.`,
  );
}

async function targetsOf(system: System, kind: Request['kind'], via: Via): Promise<readonly string[]> {
  const all = kind === 'rest' ? system.restTargets : system.grpcTargets;
  if (via === 'all') return all;
  const leader = await system.leader();
  const position = via === 'leader' ? leader : (leader + 1) % all.length;
  const target = all[position];
  if (target === undefined) throw new Error(`${system.name} has no ${kind}.`);
  return [target];
}

/**
 * Measures the systems in turn, each while the others are stopped, and returns the rounds of each system.
 * The order is reversed in every second round, so that no system always follows the same other one.
 */
export async function inTurns<T>(
  stage: Stage,
  systems: readonly System[],
  measureOne: (system: System, round: number) => Promise<T>,
): Promise<{ readonly system: System; readonly rounds: readonly T[] }[]> {
  const all = systems.map((system) => ({ system, rounds: [] as T[] }));
  for (let round = 0; round < stage.settings.rounds; round++) {
    for (const { system, rounds } of round % 2 === 0 ? all : [...all].reverse()) {
      await stage.onlyRuns(system);
      rounds.push(await measureOne(system, round));
    }
  }
  return all;
}

/** Returns a row with the medians of the rounds. The `counts` are added up instead, because a median would hide a failure. */
export function rowOf(
  name: string,
  system: System,
  operation: string,
  rounds: readonly Round[],
  counts: readonly string[] = [],
): Row {
  const totals = counts
    .filter((key) => rounds.some((round) => key in round))
    .map((key) => [key, rounds.reduce((sum, round) => sum + (round[key] ?? 0), 0)]);
  const values = { ...mediansOf(rounds), ...Object.fromEntries(totals) };
  return { case: name, system: labelOf(system), operation, values, rounds };
}

export function mediansOf(rounds: readonly Round[]): Round {
  const keys = Object.keys(rounds[0] ?? {});
  return Object.fromEntries(keys.map((key) => [key, median(rounds.map((round) => round[key] ?? Number.NaN))]));
}
