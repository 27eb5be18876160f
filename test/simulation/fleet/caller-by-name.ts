/** A program that calls a service by its name. The real rules choose each attempt, and the truth decides its outcome. */

import { type AttemptListener, Balancer } from '../../../src/client/by-name/balancer.ts';
import { BalancedCall } from '../../../src/client/by-name/call.ts';
import type { Outcome } from '../../../src/client/by-name/outcomes.ts';
import type { ServiceView } from '../../../src/client/discovery/service-view.ts';
import type { InstanceRecord } from '../../../src/shared/replicated/records.ts';
import type { SimulatedRandom } from '../random.ts';
import { addressOf, type Caller } from './callers.ts';
import type { Service } from './day.ts';
import { deliver } from './delivery.ts';
import type { Fleet } from './fleet.ts';
import { CallsSucceed } from './promises/calls-succeed.ts';
import { Story } from './story.ts';
import type { Witness } from './truth.ts';

const attemptTimeoutMs = 300;

const usualMethods = ['GET', 'GET', 'GET', 'POST'];

interface Options {
  readonly reporter?: AttemptListener | undefined;
  /** The truth records the attempts of a caller that reports under this witness. */
  readonly witness?: Witness;
  readonly judgesCalls?: boolean;
  /** One call with each of these methods begins at once. */
  readonly methods?: readonly string[] | undefined;
}

/** It has its own random numbers, so without a reporter it changes nothing else in a day. */
export class CallerByName {
  readonly view: ServiceView;
  readonly #fleet: Fleet;
  readonly #random: SimulatedRandom;
  readonly #balancer: Balancer;
  readonly #promise: CallsSucceed;
  readonly #service: Service;
  readonly #witness: Witness | undefined;
  readonly #host: string;
  readonly #methods: readonly string[];
  #records: readonly InstanceRecord[] = [];

  constructor(
    fleet: Fleet,
    { service, machine }: Pick<Caller, 'service' | 'machine'>,
    view: ServiceView,
    { reporter, witness, judgesCalls = true, methods = usualMethods }: Options = {},
  ) {
    const name = `${service.label} from ${machine.name}`;
    const random = fleet.random.fork(name);
    const facilities = { monotonicMs: () => fleet.world.nowMs, random: () => random.fraction() };
    this.view = view;
    this.#fleet = fleet;
    this.#random = random;
    this.#balancer = new Balancer(service.name, { interface: 'REST', zone: undefined, facilities, reporter });
    this.#promise = new CallsSucceed(fleet.truth, judgesCalls ? fleet.story : new Story(fleet.world), {
      name,
      service,
      host: machine.name,
      callsAtOnce: methods.length,
    });
    this.#service = service;
    this.#witness = witness;
    this.#host = machine.name;
    this.#methods = methods;
  }

  /** Begins several calls at once. @param allowed the addresses that `pick` returns, which promises 1 and 2 judge */
  call(allowed: readonly string[]): void {
    const records = this.view.get(this.#balancer.name);
    if (records !== this.#records) {
      this.#records = records;
      // The containers of the fleet declare only a port for gRPC.
      this.#balancer.update(records.map((each) => ({ ...each, interfaces: { REST: `http://${addressOf(each)}` } })));
      this.#promise.instancesChanged(records.flatMap((each) => addressOf(each) ?? []));
    }
    this.#promise.allow(allowed);
    if (allowed.length > 0) for (const method of this.#random.shuffled(this.#methods)) void this.#send(method);
  }

  async #send(method: string): Promise<void> {
    const { truth } = this.#fleet;
    const isBad = truth
      .faultsOf(this.#host, this.#service)
      .some(({ kind, share }) => kind === 'bad-url' && (share === undefined || this.#random.chance(share)));
    const resource = isBad ? '/bad' : '/';
    const call = new BalancedCall(this.#balancer, { method, resource, hasIdempotencyKey: false, session: null });
    const judged = this.#promise.begin(method);
    let isRetry = false;
    for (let goesOn = true; goesOn;) {
      const address = call.url('/', '').slice('http://'.length);
      const request = { fromHost: this.#host, address, mark: call.target.mark, isBad };
      const { outcome, isSilent, arrivesAt } = deliver(truth, request, this.#random);
      this.#promise.sent(judged, address);
      // An immediate response needs no event of the world, and still lets the other calls begin first.
      await (isSilent ? this.#fleet.sleep(attemptTimeoutMs) : undefined);
      this.#promise.ended(judged, { address, arrivesAt, status: typeof outcome === 'number' ? outcome : undefined });
      this.#record(address, outcome, isRetry);
      isRetry ||= outcome !== 'descriptors';
      goesOn = call.repeatsAfter(outcome);
    }
    this.#promise.judge(judged);
  }

  #record(address: string, outcome: Outcome, isRetry: boolean): void {
    const { truth } = this.#fleet;
    const { place, leftMs } = truth.at(address);
    const failure = outcome === 200 ? undefined : String(outcome).replace('misdirected', 'connection');
    const [witness, atMs] = [this.#witness, truth.nowMs];
    if (!witness) return;
    if (outcome === 'descriptors') truth.attempts.unsent.push({ witness, atMs });
    else if (place)
      truth.attempts.note({ witness, place, atMs, failure, isRetry, isAtFormerAddress: leftMs < Infinity });
  }
}
