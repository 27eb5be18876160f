import { latencyOf } from '../percentiles.ts';
import { addressOfMachine } from './connections.ts';
import { GrpcConnection } from './grpc-connection.ts';
import { bodiesOf, framed } from './grpc-frame.ts';
import type { PacedFlow, PacedPlan, PacedResult, WatchPlan } from './load.ts';
import { packetsOf, RestConnection } from './rest-connection.ts';

type Connection = GrpcConnection | RestConnection;

/** How often the generator looks what is due. */
const tickMs = 1;
/** After the last request, answers are waited for this long. */
const drainMs = 10_000;
/** Watches begin one after the other, this far apart. */
const watchEveryMs = 5;

/**
 * Sends every request at its time and measures from then on, so that a server that is slow does not slow its load down.
 * @param measuring called when the warm-up is over
 */
export async function runPacedLoad(plan: PacedPlan, measuring: () => void): Promise<PacedResult> {
  let broken: (error: Error) => void = () => {};
  const failed = new Promise<never>((_, reject) => {
    broken = reject;
  });
  failed.catch(() => {});
  const watchers = plan.watches === null ? null : new Watchers(plan.watches, broken);
  const flows = plan.flows.map((flow) => new Flow(flow, plan.warmUpMs, broken));
  try {
    await Promise.race([failed, watchers?.begin()]);
    let cpuBefore = process.cpuUsage();
    const latenessesMs = await Promise.race([
      failed,
      pace(flows, plan, () => {
        cpuBefore = process.cpuUsage();
        measuring();
      }),
    ]);
    await Promise.race([failed, drain(flows)]);
    const cpu = process.cpuUsage(cpuBefore);
    return {
      flows: flows.map((flow) => flow.result()),
      watchMessages: watchers?.messages ?? 0,
      watchesLost: watchers?.lost ?? 0,
      lateMs: latencyOf(Float64Array.from(latenessesMs)),
      generatorCpuSeconds: (cpu.user + cpu.system) / 1e6,
    };
  } finally {
    for (const { close } of [...flows, ...(watchers ? [watchers] : [])]) close();
  }
}

function pace(flows: readonly Flow[], { warmUpMs, durationMs }: PacedPlan, measuring: () => void): Promise<number[]> {
  const latenessesMs: number[] = [];
  const startMs = performance.now();
  let isWarm = false;
  return new Promise((resolve) => {
    const timer = setInterval(() => {
      const nowMs = performance.now();
      if (!isWarm && nowMs - startMs >= warmUpMs) {
        isWarm = true;
        latenessesMs.length = 0;
        for (const flow of flows) flow.beginCounting();
        measuring();
      }
      for (const flow of flows) flow.sendDue(startMs, nowMs, latenessesMs);
      if (nowMs - startMs < warmUpMs + durationMs) return;
      clearInterval(timer);
      for (const flow of flows) flow.endCounting();
      resolve(latenessesMs);
    }, tickMs);
  });
}

async function drain(flows: readonly Flow[]): Promise<void> {
  const untilMs = performance.now() + drainMs;
  while (flows.some(({ underWay }) => underWay > 0) && performance.now() < untilMs) {
    await new Promise((resolve) => setTimeout(resolve, 10));
  }
}

export function isStreamed({ request }: PacedFlow): boolean {
  return request.kind === 'grpc' && request.call === 'stream';
}

class Flow {
  underWay = 0;
  readonly #flow: PacedFlow;
  readonly #connections: readonly Connection[];
  readonly #bodyOf: (number: number) => Buffer;
  /** When what was sent over each call was due, oldest first. */
  readonly #due = new Map<Connection, Map<number, number[]>>();
  readonly #streams: { readonly connection: GrpcConnection; id: number | null }[] = [];
  readonly #latenciesMs: number[] = [];
  readonly #warmUpMs: number;
  #countsFromMs = 0;
  #failures = 0;
  #sent = 0;
  #successes = 0;
  #atBeginning = { ms: 0, sent: 0, successes: 0 };
  #rates = { sentPerSecond: 0, answeredPerSecond: 0 };
  /** The time of the next request, in average gaps between two requests since the start. */
  #nextAt = 1;

  constructor(flow: PacedFlow, warmUpMs: number, broken: (error: Error) => void) {
    this.#flow = flow;
    this.#warmUpMs = warmUpMs;
    const { targets, request } = flow;
    this.#bodyOf = request.kind === 'rest' ? packetsOf(request) : bodiesOf(request);
    this.#connections = Array.from({ length: flow.connections }, (_, i) => {
      const target = targets[i % targets.length] ?? '';
      const from = flow.fromMachines ? addressOfMachine(i) : undefined;
      if (request.kind === 'rest') return new RestConnection(target, this.#answered, broken, from);
      return new GrpcConnection(target, request.path, request.call, this.#answered, broken, {}, from);
    });
    for (const connection of this.#connections) this.#due.set(connection, new Map());
    for (let i = 0; isStreamed(flow) && i < flow.streams; i++) {
      this.#streams.push({ connection: this.#connection(i) as GrpcConnection, id: null });
    }
  }

  beginCounting(): void {
    this.#atBeginning = { ms: performance.now(), sent: this.#reallySent(), successes: this.#successes };
  }

  endCounting(): void {
    const { ms, sent, successes } = this.#atBeginning;
    const seconds = (performance.now() - ms) / 1_000;
    this.#rates = {
      sentPerSecond: (this.#reallySent() - sent) / seconds,
      answeredPerSecond: (this.#successes - successes) / seconds,
    };
  }

  #reallySent(): number {
    return this.#connections.reduce((sent, { unsent }) => sent - unsent, this.#sent);
  }

  /** Sends what has become due. */
  sendDue(startMs: number, nowMs: number, latenessesMs: number[]): void {
    this.#countsFromMs = startMs + this.#warmUpMs;
    for (;;) {
      const dueMs = startMs + (this.#nextAt * 1_000) / this.#flow.perSecond;
      if (dueMs > nowMs) return;
      latenessesMs.push(nowMs - dueMs);
      this.#send(dueMs);
      // The gaps between the requests of independent senders have an exponential distribution.
      this.#nextAt += this.#flow.fromMachines ? -Math.log(1 - Math.random()) : 1;
    }
  }

  result(): PacedResult['flows'][number] {
    const { name } = this.#flow;
    if (this.#latenciesMs.length === 0)
      throw new Error(`Nothing of ${name} was answered rightly; ${this.#failures} failed, ${this.underWay} wait.`);
    return {
      name,
      operations: this.#latenciesMs.length,
      failures: this.#failures,
      unanswered: this.underWay,
      ...this.#rates,
      latencyMs: latencyOf(Float64Array.from(this.#latenciesMs)),
    };
  }

  readonly close = (): void => {
    for (const connection of this.#connections) connection.close();
  };

  #connection(i: number): Connection {
    const connection = this.#connections[i % this.#connections.length];
    if (!connection) throw new RangeError(`${this.#flow.name} has no connections.`);
    return connection;
  }

  #send(dueMs: number): void {
    const { numbers } = this.#flow;
    const body = this.#bodyOf(numbers.first + (this.#sent % numbers.count));
    const stream = isStreamed(this.#flow) ? this.#streams[this.#sent % this.#streams.length] : undefined;
    const connection = stream?.connection ?? this.#connection(this.#sent);
    this.#sent++;
    this.underWay++;
    let id = stream?.id ?? null;
    if (id !== null) stream?.connection.send(id, body);
    else {
      id = connection.open(body);
      if (stream) stream.id = id;
    }
    const calls = this.#due.get(connection);
    const waiting = calls?.get(id);
    if (waiting) waiting.push(dueMs);
    else calls?.set(id, [dueMs]);
  }

  readonly #answered = (connection: Connection, id: number, bytes: number): void => {
    const calls = this.#due.get(connection);
    const dueMs = calls?.get(id)?.shift();
    if (dueMs === undefined) return;
    if (!isStreamed(this.#flow)) calls?.delete(id);
    this.underWay--;
    const { request } = this.#flow;
    const isRight =
      request.kind === 'rest' ? bytes >= 0 : bytes >= request.answerBytes.least && bytes <= request.answerBytes.most;
    if (isRight) this.#successes++;
    if (dueMs < this.#countsFromMs) return;
    if (isRight) this.#latenciesMs.push(performance.now() - dueMs);
    else this.#failures++;
  };
}

class Watchers {
  messages = 0;
  lost = 0;
  readonly #connections: readonly GrpcConnection[];
  readonly #plan: WatchPlan;

  constructor(plan: WatchPlan, broken: (error: Error) => void) {
    this.#plan = plan;
    const heard = (_connection: GrpcConnection, _id: number, bytes: number) => {
      if (bytes < 0) this.lost++;
      else this.messages++;
    };
    this.#connections = Array.from({ length: plan.connections }, (_, i) => {
      const target = plan.targets[i % plan.targets.length] ?? '';
      return new GrpcConnection(target, plan.path, plan.call, heard, broken);
    });
  }

  async begin(): Promise<void> {
    for (const [i, message] of this.#plan.messages.entries()) {
      this.#connections[i % this.#connections.length]?.open(framed(Buffer.from(message, 'base64')));
      await new Promise((resolve) => setTimeout(resolve, watchEveryMs));
    }
  }

  readonly close = (): void => {
    for (const connection of this.#connections) connection.close();
  };
}
