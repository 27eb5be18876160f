/** A program that calls a service by its name. The real rules choose each attempt, and the truth decides its outcome. */

import { type AttemptListener, Balancer } from '../../../src/client/by-name/balancer.ts';
import { Call } from '../../../src/client/by-name/call.ts';
import type { ServiceView } from '../../../src/client/discovery/service-view.ts';
import type { InstanceRecord } from '../../../src/model/records.ts';
import type { SimulatedRandom } from '../random.ts';
import { addressOf, type Caller } from './callers.ts';
import type { Fleet } from './fleet.ts';
import { type Attempt, CallsSucceed } from './promises/calls-succeed.ts';
import { refusals, type Truth } from './truth.ts';

/** All attempts of a call end before the caller's next look at its view. */
const attemptTimeoutMs = 300;

const methods = ['GET', 'GET', 'GET', 'POST'];

const outcomes = { connection: 'unreached', timeout: 'failed', 503: 'failed' } as const;

interface Options {
  readonly reporter?: AttemptListener | undefined;
  readonly judgesCalls?: boolean;
}

/** It has its own random numbers, so without a reporter it changes nothing else in a day. */
export class CallerByName {
  readonly view: ServiceView;
  readonly #fleet: Fleet;
  readonly #random: SimulatedRandom;
  readonly #balancer: Balancer;
  readonly #promise: CallsSucceed;
  readonly #host: string;
  readonly #judgesCalls: boolean;
  #records: readonly InstanceRecord[] = [];

  constructor(
    fleet: Fleet,
    { service, machine }: Pick<Caller, 'service' | 'machine'>,
    view: ServiceView,
    { reporter, judgesCalls = true }: Options = {},
  ) {
    const name = `${service.label} from ${machine.name}`;
    const random = fleet.random.fork(name);
    const facilities = { monotonicMs: () => fleet.world.nowMs, random: () => random.fraction() };
    this.view = view;
    this.#fleet = fleet;
    this.#random = random;
    this.#balancer = new Balancer(service.name, { interface: 'REST', zone: undefined, facilities, reporter });
    this.#promise = new CallsSucceed(fleet, name, machine.name);
    this.#host = machine.name;
    this.#judgesCalls = judgesCalls;
  }

  /** Begins several calls at once. @param allowed the addresses that `pick` returns, which promises 1 and 2 judge */
  call(allowed: readonly string[]): void {
    const records = this.view.get(this.#balancer.name);
    if (records !== this.#records) {
      this.#records = records;
      // The containers of the fleet declare only a port for gRPC.
      this.#balancer.update(records.map((each) => ({ ...each, interfaces: { REST: `http://${addressOf(each)}` } })));
      this.#promise.instancesChanged();
    }
    if (allowed.length > 0) for (const method of this.#random.shuffled(methods)) void this.#send(method, allowed);
  }

  async #send(method: string, allowed: readonly string[]): Promise<void> {
    const { truth } = this.#fleet;
    const call = new Call(this.#balancer, { method, resource: '/', hasIdempotencyKey: false, session: null });
    const start = this.#promise.begin(method, allowed);
    const attempts: Attempt[] = [];
    for (let goesOn = true; goesOn; ) {
      const address = call.url('/', '').slice('http://'.length);
      const failure = truth.isWalled(this.#host) ? 'timeout' : failureAt(truth, address);
      // An immediate response needs no event of the world, and still lets the other calls begin first.
      await (failure === 'timeout' ? this.#fleet.sleep(attemptTimeoutMs) : undefined);
      const attempt = { address, outcome: failure ? outcomes[failure] : 'worked' } as const;
      this.#promise.note(attempt, attempts.at(-1));
      attempts.push(attempt);
      goesOn = call.repeatsAfter(failure === '503' ? 503 : (failure ?? 200));
    }
    if (this.#judgesCalls) this.#promise.judge(start, attempts);
  }
}

/** A host without power refuses nothing, so the caller cannot tell it from a process that hangs. */
function failureAt(truth: Truth, address: string): 'connection' | 'timeout' | '503' | undefined {
  const { place, leftMs } = truth.at(address);
  if (!place || leftMs < Infinity) return 'timeout';
  const hidden = place.hiddenFault?.kind;
  if (place.answers && !hidden) return undefined;
  if (place.has('power', 'hung') || hidden === 'hung-in-wrapper') return 'timeout';
  return place.has(...refusals) || hidden === 'wrong-port' ? 'connection' : '503';
}
