/**
 * Simulates the traffic to a healthy service in virtual time. Its instances are equal, and answer 503 while they are
 * full. Some requests are bad, and get the same error from every instance. `tests/support/healthy_traffic.py` of the
 * Python client generates the same requests from the same case.
 */

import { Balancer } from '../../src/client/by-name/balancer.ts';
import { BalancedCall } from '../../src/client/by-name/call.ts';
import type { Outcome } from '../../src/client/by-name/outcomes.ts';
import type { InstanceRecord } from '../../src/shared/replicated/records.ts';

export interface Traffic {
  readonly seed: number;
  readonly instances: number;
  /** How many requests an instance takes at a time. */
  readonly capacity: number;
  /** The share of the whole capacity that the requests would use if all were good. */
  readonly load: number;
  /** Whether requests arrive at a fixed rate and take equally long. Otherwise both times are random. */
  readonly steady: boolean;
  readonly method: string;
  /** The requests have this many URLs in turn. With 0, only the bad requests share a URL. */
  readonly urls: number;
  /** What a bad request gets. */
  readonly error: Outcome;
  /** The share of bad requests during a burst. */
  readonly rate: number;
  /** Whether the bad requests come at regular intervals, and so can keep step with the round-robin. */
  readonly in_step: boolean;
  /** The number of requests in a burst, and the number between two bursts. */
  readonly burst: number;
  readonly calm: number;
}

interface Request {
  readonly atMs: number;
  readonly workMs: number;
  readonly isBad: boolean;
  readonly resource: string;
}

/** Begins a call. `repeatsAfter` ends an attempt, and returns whether another one goes to `instance()`. */
type Begin = (resource: string) => { instance(): number; repeatsAfter(outcome: Outcome): boolean };

const meanWorkMs = 40;
const errorMs = 1;

/** A case ends after this many good requests. */
const goodRequests = 4_000;

/** This is the generator MINSTD, which gives the same numbers in every language. */
function randomFrom(seed: number): () => number {
  let state = seed;
  const next = () => {
    state = (state * 48_271) % 2_147_483_647;
    return state / 2_147_483_647;
  };
  // The first numbers of a small seed are small.
  next();
  next();
  return next;
}

function requestsOf({ seed, instances, capacity, load, steady, urls, rate, in_step, burst, calm }: Traffic) {
  const random = randomFrom(seed);
  const gapMs = meanWorkMs / (instances * capacity * load);
  const requests: Request[] = [];
  for (let [number, good, atMs] = [0, 0, 0]; good < goodRequests; number++) {
    atMs += steady ? gapMs : -gapMs * Math.log(random());
    const workMs = steady ? meanWorkMs : meanWorkMs * (0.5 + random());
    const isChosen = in_step ? Math.floor((number + 1) * rate) > Math.floor(number * rate) : random() < rate;
    const isBad = isChosen && number % (calm + burst) >= calm;
    requests.push({
      atMs,
      workMs,
      isBad,
      resource: urls === 0 && isBad ? '/bad' : `/${urls > 0 ? number % urls : number}`,
    });
    if (!isBad) good++;
  }
  return requests;
}

/** Returns the share of the good requests that have failed. */
function failedShare(traffic: Traffic, clock: { nowMs: number }, begin: Begin): number {
  const requests = requestsOf(traffic);
  const open: number[] = Array(traffic.instances).fill(0);
  /** The responses that are on their way, with the earliest last. */
  const due: { readonly atMs: number; readonly arrive: () => void }[] = [];
  let failed = 0;
  const attempt = (call: ReturnType<Begin>, request: Request): void => {
    const at = call.instance();
    const outcome = request.isBad ? traffic.error : (open[at] as number) < traffic.capacity ? 200 : 503;
    const works = Number(outcome === 200);
    open[at] = (open[at] as number) + works;
    const atMs = clock.nowMs + (works ? request.workMs : errorMs);
    const arrive = () => {
      open[at] = (open[at] as number) - works;
      if (call.repeatsAfter(outcome)) attempt(call, request);
      else if (!works && !request.isBad) failed++;
    };
    due.splice(due.findLastIndex((each) => each.atMs > atMs) + 1, 0, { atMs, arrive });
  };
  const passUntil = (untilMs: number): void => {
    for (let next = due.at(-1); next && next.atMs <= untilMs; next = due.at(-1)) {
      due.pop();
      clock.nowMs = next.atMs;
      next.arrive();
    }
    clock.nowMs = untilMs;
  };
  for (const request of requests) {
    passUntil(request.atMs);
    attempt(begin(request.resource), request);
  }
  passUntil(Number.MAX_VALUE);
  return failed / goodRequests;
}

export function failedInTurn(traffic: Traffic): number {
  let turn = 0;
  return failedShare(traffic, { nowMs: 0 }, () => {
    const at = turn++ % traffic.instances;
    return { instance: () => at, repeatsAfter: () => false };
  });
}

export function failedByName(traffic: Traffic): number {
  const clock = { nowMs: 0 };
  const facilities = { monotonicMs: () => clock.nowMs, random: randomFrom(traffic.seed + 1) };
  const balancer = new Balancer('api', { interface: 'REST', zone: undefined, facilities });
  const usual = { name: 'api', status: 'up', lease_id: 1, metadata: {} };
  balancer.update(
    Array.from(
      { length: traffic.instances },
      (_, at) => ({ ...usual, id: String(at), interfaces: { REST: `http://i${at}` } }) as unknown as InstanceRecord,
    ),
  );
  return failedShare(traffic, clock, (resource) => {
    const call = new BalancedCall(balancer, {
      method: traffic.method,
      resource,
      hasIdempotencyKey: false,
      session: null,
    });
    return { instance: () => Number(call.target.record.id), repeatsAfter: (outcome) => call.repeatsAfter(outcome) };
  });
}

/** Draws a case from the whole range of the property. */
export function drawTraffic(seed: number): Traffic {
  const random = randomFrom(seed);
  const oneOf = <T>(...choices: readonly T[]): T => choices[Math.floor(random() * choices.length)] as T;
  const instances = oneOf(2, 2, 3, 4, 2 + Math.floor(random() * 19));
  const calm = oneOf(0, 20, 100, 500);
  return {
    seed,
    instances,
    capacity: oneOf(1, 2, 6, 16),
    load: oneOf(0.3, 0.5, 0.67, 0.8, 0.95),
    steady: random() < 0.5,
    method: oneOf('POST', 'POST', 'GET'),
    error: oneOf<Outcome>(429, 429, 500, 503, 504, 'reset'),
    rate: oneOf(0.01, 0.05, 0.2, 0.5, 0.9, 1 / instances, calm > 0 ? 1 : 0.33, Math.round(random() * 90) / 100),
    in_step: random() < 0.25,
    burst: oneOf(5, 20, 100, 500),
    calm,
    urls: oneOf(0, 1, 7, 100_000),
  };
}
