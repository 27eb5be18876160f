import { readFileSync } from 'node:fs';
import { expect, test, vi } from 'vitest';
import { Balancer } from '../../src/client/by-name/balancer.ts';
import { BalancedCall } from '../../src/client/by-name/call.ts';
import { CircuitBreaker } from '../../src/client/by-name/circuit-breaker.ts';
import type { InstanceRecord } from '../../src/shared/replicated/records.ts';
import { SimulatedRandom } from '../simulation/random.ts';

type Count = number | [number, number];
type Behaviour = number | keyof typeof outcomes | 'hangs' | 'closes_idle';

const outcomes = {
  refuses: 'connection',
  breaks: 'reset',
  bad_certificate: 'certificate',
  descriptors: 'descriptors',
  ports: 'ports',
  memory: 'memory',
} as const;

interface Step {
  behave?: Record<string, Behaviour>;
  change?: Record<string, object | null>;
  wait_ms?: number;
  time_out?: boolean;
  calls?: number;
  method?: string;
  paths?: string[];
  serves?: Record<string, string>;
  tripped?: string[];
  key?: boolean;
  stream?: 'read' | 'unread';
  session?: string;
  issue?: string;
  at?: string | undefined;
  redirects?: number;
  location?: string;
  ends?: number[];
  found?: string[];
  attempts?: Record<string, Count>;
  total?: Count;
  failed?: Count;
}

const { cases, urls } = JSON.parse(readFileSync(new URL('call-cases.json', import.meta.url), 'utf8')) as {
  cases: { title: string; zone?: string; instances: { id: string }[]; steps: Step[] }[];
  urls: Record<'address' | 'path' | 'query' | 'url', string>[];
};

function recordOf(given: { id: string }): InstanceRecord {
  const usual = { name: 'billing', status: 'up', lease_id: 1, metadata: {} };
  return { ...usual, interfaces: { REST: `http://${given.id}` }, ...given } as unknown as InstanceRecord;
}

class Scene {
  attempts: string[] = [];
  failed = 0;
  readonly ends = new Set<unknown>();
  #location: string | undefined;
  #nowMs = 0;
  #records: InstanceRecord[];
  readonly #balancer: Balancer;
  readonly #behaviours: Record<string, Behaviour> = {};
  readonly #hanging: BalancedCall[] = [];
  readonly #marks: Record<string, string> = {};
  #calls = 0;
  #found: string[] | undefined;

  constructor(instances: { id: string; interfaces?: object }[], zone?: string, seed = 0) {
    const random = new SimulatedRandom(`calls ${seed}`);
    const facilities = { monotonicMs: () => this.#nowMs, random: () => random.between(0, 1) };
    this.#balancer = new Balancer('billing', { interface: 'REST', zone, facilities });
    this.#records = instances.map(recordOf);
  }

  get tripped(): string[] {
    return [...this.#balancer.targets].flatMap(([id, { breaker }]) => (breaker.isTripped ? id : []));
  }

  begin({ method = 'GET', key = false, stream, session, at }: Step, resource = '/'): BalancedCall {
    this.#balancer.update(this.#records);
    return new BalancedCall(this.#balancer, {
      method,
      resource,
      address: at && `http://${at}`,
      hasIdempotencyKey: key,
      isBodyUsed: stream && (() => stream === 'read'),
      session: session ?? null,
    });
  }

  play(step: Step) {
    const { behave, change = {}, wait_ms = 0, time_out, calls = 0 } = step;
    [this.attempts, this.failed, this.#found] = [[], 0, step.found];
    this.#location = step.location;
    this.ends.clear();
    Object.assign(this.#behaviours, behave);
    Object.assign(this.#marks, step.serves);
    this.#records = this.#records.flatMap((each) => (change[each.id] === null ? [] : { ...each, ...change[each.id] }));
    this.#nowMs += wait_ms;
    const timedOut = time_out ? this.#hanging.splice(0) : [];
    const repeated = timedOut.filter((call) => call.repeatsAfter('timeout'));
    this.failed += timedOut.length - repeated.length;
    for (const call of repeated) this.#attempt(call);
    for (let each = 0; each < calls; each++) {
      try {
        const { paths = ['/'] } = step;
        const path = paths[this.#calls % paths.length]?.replace('*', String(this.#calls));
        this.#calls++;
        this.#attempt(this.#beginAfterRedirects(step, path), step.issue, path);
      } catch (error) {
        expect(error).toMatchObject({ code: 'service_not_found' });
        this.failed++;
      }
    }
  }

  #beginAfterRedirects({ redirects = 0, ...step }: Step, path?: string): BalancedCall {
    const call = this.begin(step, path);
    if (redirects === 0) return call;
    const at = new URL(call.url('/', '')).host;
    this.attempts.push(at);
    expect(call.repeatsAfter(307, null, '/')).toBe(false);
    return this.#beginAfterRedirects({ ...step, at, redirects: redirects - 1 }, path);
  }

  #attempt(call: BalancedCall, session?: string, path = '/') {
    const id = new URL(call.url('/', '')).host;
    this.attempts.push(id);
    const behaviour =
      { '/bad': 500, '/busy': 503, '/user/': 429 }[path.replace(/\d+$/, '')] ?? this.#behaviours[id] ?? 200;
    if (behaviour === 'hangs') {
      this.#hanging.push(call);
      return;
    }
    if (behaviour === 'closes_idle') this.#behaviours[id] = 200;
    const own =
      typeof behaviour === 'number' ? behaviour : outcomes[behaviour === 'closes_idle' ? 'breaks' : behaviour];
    const { mark } = call.target;
    const outcome = mark && mark !== (this.#marks[id] ?? mark) ? 'misdirected' : own;
    if (call.repeatsAfter(outcome, session, outcome === 307 ? this.#location : null) || this.#resumes(call)) {
      this.#attempt(call, session, path);
      return;
    }
    this.ends.add(outcome);
    if (outcome !== 200) this.failed++;
  }

  #resumes(call: BalancedCall): boolean {
    if (!call.mayResume || !this.#found) return false;
    this.#records = this.#found.map((id) => recordOf({ id }));
    this.#balancer.update(this.#records);
    return call.resumes();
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
      if (step.ends) expect([...scene.ends], `the outcomes of step ${at}`).toEqual(step.ends);
      if (step.tripped) expect(scene.tripped, `the tripped instances of step ${at}`).toEqual(step.tripped);
      if (step.total !== undefined) expectCount(scene.attempts.length, step.total, `the attempts of step ${at}`);
      for (const [id, count] of Object.entries(step.attempts ?? {}))
        expectCount(scene.attempts.filter((each) => each === id).length, count, `the attempts of step ${at} at ${id}`);
    }
  }
});

test.each(urls)('the path $path at $address gives $url', ({ address, path, query, url }) => {
  expect(new Scene([{ id: 'a', interfaces: { REST: address } }]).begin({}).url(path, query)).toBe(url);
});

test('with half of the instances paused, a call looks at no more of them in a service that is ten times as large', () => {
  const looksAmong = (size: number): number => {
    const scene = new Scene(Array.from({ length: size }, (_, at) => ({ id: `i${at}` })));
    const behave = Object.fromEntries(Array.from({ length: size / 2 }, (_, at) => [`i${at}`, 500]));
    scene.play({ behave, paths: ['/*'], calls: 40 * size });
    expect(scene.tripped).toHaveLength(size / 2);
    const isAvailable = vi.spyOn(CircuitBreaker.prototype, 'isAvailable');
    scene.play({ calls: 2_000 });
    expect(scene.failed).toBe(0);
    const looks = isAvailable.mock.calls.length;
    isAvailable.mockRestore();
    return looks;
  };
  expect(looksAmong(2_000)).toBeLessThan(1.5 * looksAmong(200));
});
