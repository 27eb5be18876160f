import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { Balancer } from '../../src/client/by-name/balancer.ts';
import { Call } from '../../src/client/by-name/call.ts';
import { outcomeOfStatus } from '../../src/client/by-name/experience.ts';
import type { InstanceRecord } from '../../src/model/records.ts';
import { SimulatedRandom } from '../simulation/random.ts';

type Count = number | [number, number];
type Behaviour = number | 'refuses' | 'breaks' | 'hangs';

interface Step {
  behave?: Record<string, Behaviour>;
  change?: Record<string, object | null>;
  wait_ms?: number;
  time_out?: boolean;
  calls?: number;
  method?: string;
  key?: boolean;
  stream?: boolean;
  session?: string;
  issue?: string;
  attempts?: Record<string, Count>;
  total?: Count;
  failed?: Count;
}

const { cases, urls } = JSON.parse(readFileSync(new URL('call-cases.json', import.meta.url), 'utf8')) as {
  cases: { title: string; zone?: string; instances: { id: string }[]; steps: Step[] }[];
  urls: Record<'address' | 'path' | 'query' | 'url', string>[];
};

class Scene {
  attempts: string[] = [];
  failed = 0;
  #nowMs = 0;
  #records: InstanceRecord[];
  readonly #balancer: Balancer;
  readonly #behaviours: Record<string, Behaviour> = {};
  readonly #hanging: Call[] = [];

  constructor(instances: { id: string; interfaces?: object }[], zone?: string, seed = 0) {
    const random = new SimulatedRandom(`calls ${seed}`);
    const facilities = { monotonicMs: () => this.#nowMs, random: () => random.between(0, 1) };
    this.#balancer = new Balancer('billing', { interface: 'REST', zone, facilities });
    const usual = { name: 'billing', status: 'up', lease_id: 1, metadata: {} };
    this.#records = instances.map(
      (each) => ({ ...usual, interfaces: { REST: `http://${each.id}` }, ...each }) as InstanceRecord,
    );
  }

  begin({ method = 'GET', key = false, stream = false, session }: Step): Call {
    this.#balancer.update(this.#records);
    return new Call(this.#balancer, { method, hasIdempotencyKey: key, isStreamed: stream, session: session ?? null });
  }

  play(step: Step) {
    const { behave, change = {}, wait_ms = 0, time_out, calls = 0 } = step;
    [this.attempts, this.failed] = [[], 0];
    Object.assign(this.#behaviours, behave);
    this.#records = this.#records.flatMap((each) => (change[each.id] === null ? [] : { ...each, ...change[each.id] }));
    this.#nowMs += wait_ms;
    const timedOut = time_out ? this.#hanging.splice(0) : [];
    const repeated = timedOut.filter((call) => call.repeatsAfter('failed'));
    this.failed += timedOut.length - repeated.length;
    for (const call of repeated) this.#attempt(call);
    for (let each = 0; each < calls; each++) {
      try {
        this.#attempt(this.begin(step), step.issue);
      } catch (error) {
        expect(error).toMatchObject({ code: 'service_not_found' });
        this.failed++;
      }
    }
  }

  #attempt(call: Call, session?: string) {
    const id = new URL(call.url('/', '')).host;
    this.attempts.push(id);
    const behaviour = this.#behaviours[id] ?? 200;
    if (behaviour === 'hangs') {
      this.#hanging.push(call);
      return;
    }
    const outcome =
      behaviour === 'refuses' ? 'unreached' : behaviour === 'breaks' ? 'failed' : outcomeOfStatus(behaviour);
    if (call.repeatsAfter(outcome, session)) this.#attempt(call, session);
    else if (behaviour !== 200) this.failed++;
  }
}

function expectCount(actual: number, count: Count, what: string) {
  const [least, most] = typeof count === 'number' ? [count, count] : count;
  expect(actual, what).toBeGreaterThanOrEqual(least);
  expect(actual, what).toBeLessThanOrEqual(most);
}

test.each(cases)('$title', ({ instances, zone, steps }) => {
  for (let seed = 0; seed < 10; seed++) {
    const scene = new Scene(instances, zone, seed);
    for (const [at, step] of steps.entries()) {
      scene.play(step);
      expectCount(scene.failed, step.failed ?? 0, `the failed calls of step ${at}`);
      if (step.total !== undefined) expectCount(scene.attempts.length, step.total, `the attempts of step ${at}`);
      for (const [id, count] of Object.entries(step.attempts ?? {}))
        expectCount(scene.attempts.filter((each) => each === id).length, count, `the attempts of step ${at} at ${id}`);
    }
  }
});

test.each(urls)('the path $path at $address gives $url', ({ address, path, query, url }) => {
  expect(new Scene([{ id: 'a', interfaces: { REST: address } }]).begin({}).url(path, query)).toBe(url);
});
