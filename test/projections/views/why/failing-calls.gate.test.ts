import { beforeEach, describe, expect, test } from 'vitest';
import { renderOverview } from '../../../../src/cli/commands/cluster/status.ts';
import { toHostedRegistration } from '../../../../src/shared/consul/hosted-registration.ts';
import { messageOf } from '../../../../src/shared/grpc-messages/protocol.ts';
import type { ServiceFact } from '../../../../src/shared/model/causes/service-facts.ts';
import { agentService, nodeKey } from '../../../../src/shared/replicated/nodes/nodes.ts';
import { impactOf } from '../../../../src/ui/pages/problem-summary.ts';
import { shownVerdict } from '../../../../src/ui/parts/shown-verdict.ts';
import { registration } from '../../../harness/machine-driver.ts';
import { CalledWorld, type Traffic } from '../verdict/called-world.ts';
import { readsOf, whyOf } from '../verdict/reporters.ts';

let world: CalledWorld;
beforeEach(() => {
  world = new CalledWorld();
  world.stop('web', 'exit code 0');
  for (const n of [1, 2]) world.start(`pay/pay-${n}`, { host: `10.0.1.${n}` });
  world.start('shop/shop-1', { dependencies: ['pay'] });
  world.wait(3_700);
});

const why = (service: string) => whyOf(world, service);
const status = () => renderOverview(readsOf(world).overview, false);
const factsOf = async (service: string, seen: ServiceFact['seen'], environment?: string) =>
  ((await whyOf(world, service, environment)).current_facts ?? []).filter((fact) => fact.seen === seen);

const got500 = { failure: '500' } as const;
const payFails: Traffic = { shop: { 'pay-1': got500, 'pay-2': got500 } };

function restart(n: number, { version = '1.0.0', id = `pay-${n}`, host = `10.0.1.${n}`, pause = 1 } = {}): void {
  world.stop(`pay/pay-${n}`, 'stopped by SIGTERM');
  world.wait(pause);
  world.start(`pay/${id}`, { version, host });
}

describe("one caller's failures", () => {
  test('are not stated as the state of the service, or of its other callers', async () => {
    world.start('admin/admin-1', { dependencies: ['pay'] });
    const since = world.call(payFails);
    const [problem] = readsOf(world).overview.problems;
    expect(problem && impactOf(problem)).toEqual({ broken: ['shop'], atRisk: ['admin'] });
    expect(problem?.verdict && shownVerdict(problem.verdict).colour).toBe('warn');
    expect(status()).toContain('pay: 40 of 40 calls from shop to pay-1 and pay-2');
    expect(status() + (await why('pay')).summary).not.toContain('working');
    expect(await factsOf('pay', 'calls')).toMatchObject([
      { at: since, callers: ['shop'], instances: ['pay-1', 'pay-2'], calls: 40, failures: 40 },
    ]);
  });

  test('break no caller while it finds another instance', () => {
    world.call({ edge: { 'pay-1': got500, 'pay-2': {} } });
    expect(readsOf(world).overview.problems.map(impactOf)).toEqual([{ broken: [], atRisk: ['shop', 'edge'] }]);
  });

  test.each([
    [20, true],
    [14, undefined],
  ])('are total with %i of 20 calls of the only dependent: %s', async (failures, total) => {
    world.call({ shop: { 'pay-1': { ...got500, failures }, 'pay-2': { ...got500, failures } } });
    expect((await why('pay')).verdict?.failing_calls?.total).toBe(total);
  });

  test('point to the caller if it could not send its calls', async () => {
    const since = world.call({ shop: { 'pay-1': { calls: 0, unsent: 30, shortage: 'descriptors' } } }, 3);
    expect((await why('shop')).began_at).toBe(since);
    const text = 'The caller shop-1 at 10.0.0.7 has run out of file descriptors in 30 attempts to call pay.';
    expect(readsOf(world).overview.problems.map(({ service }) => service)).toEqual(['shop']);
    for (const service of ['shop', 'pay']) expect((await why(service)).summary).toContain(text);
    world.wait(25);
    expect(status()).not.toContain('shop');
  });
});

describe('the beginning of an outage of calls', () => {
  test.each([
    ['keeps its ids', (n: number) => ({ id: `pay-${n}` })],
    ['has new ids and addresses', (n: number) => ({ id: `pay-${n}0`, host: `10.0.2.${n}` })],
  ])('stays through a hotfix that %s, which is stated but not suspected', async (_, placeOf) => {
    const since = world.call(payFails);
    for (const n of [1, 2]) restart(n, { version: '1.0.1', ...placeOf(n) });
    world.call({ shop: { [placeOf(1).id]: got500, [placeOf(2).id]: got500 } });
    const { began_at, cause, summary } = await why('pay');
    expect([began_at, cause]).toEqual([since, undefined]);
    expect(summary).toContain('Version 1.0.1 was deployed');
  });

  test('stays while the failing site takes minutes to restart, and for hours after that', async () => {
    const traffic = { shop: { 'pay-1': got500 } };
    const since = world.call(traffic);
    restart(1, { pause: 180 });
    world.call(traffic, 400);
    expect((await why('pay')).began_at).toBe(since);
  });

  test.each<[string, () => unknown]>([
    ['calls have worked for a minute since an earlier outage', () => [world.call(payFails), world.wait(60)]],
    [
      'the old processes refused some calls at their end',
      () => world.call({ shop: { 'pay-1': { failure: 'connection' } } }, 1),
    ],
  ])('follows a bad release, although %s', async (_, before) => {
    before();
    for (const n of [1, 2]) restart(n, { version: '2.0.0' });
    const since = world.call(payFails);
    expect(await why('pay')).toMatchObject({ began_at: since, cause: 'release' });
  });

  test('is not blamed on a release that came just before the first report about the old version', async () => {
    restart(1, { version: '2.0.0' });
    world.call(payFails);
    restart(2, { version: '2.0.0' });
    world.call(payFails);
    expect(await why('pay')).not.toHaveProperty('cause');
  });

  test.each([
    ['in another way', '503', ['dependency', 'release']],
    ['in the same way', '502', ['dependency']],
  ] as const)('beside a failed dependency, suspects a release that fails %s: %s', async (_, failure, causes) => {
    const deploy = (n: number, version: string) =>
      world.start(`pay/pay-${n}`, { version, host: `10.0.1.${n}`, dependencies: ['cache'] });
    world.start('cache/cache-1');
    for (const n of [1, 2]) deploy(n, '1.0.0');
    world.wait(3_700);
    deploy(1, '2.0.0');
    world.crash('cache/cache-1');
    world.call({ shop: { 'pay-1': { failure }, 'pay-2': { failure: '502' } } });
    deploy(2, '2.0.0');
    world.call({ shop: { 'pay-1': { failure }, 'pay-2': { failure } } });
    expect((await why('pay')).likely_causes).toEqual(causes);
  });

  test('keeps the release before it in view after a second release', async () => {
    for (const version of ['2.0.0', '2.0.1']) {
      for (const n of [1, 2]) restart(n, { version });
      world.call(payFails);
    }
    expect((await why('pay')).summary).toMatch(/Version 2\.0\.0 was .* Version 2\.0\.1 was /);
  });

  test.each([
    ['as often', { ...got500, failures: 62 }, 'pay-1', true],
    ['as often, under a new id', { ...got500, failures: 62 }, 'pay-10', true],
    ['more often', got500, 'pay-1', false],
    ['in another way', { failure: 'timeout', failures: 60 }, 'pay-1', false],
  ] as const)('is steady at a site whose calls fail %s after a restart: %s', async (_, counts, id, isSteady) => {
    const before = world.call({ shop: { 'pay-1': { ...got500, calls: 100, failures: 60 } } });
    restart(1, { id });
    const after = world.call({ shop: { [id]: { ...counts, calls: 100 } } });
    expect((await why('pay')).verdict?.failing_calls?.steady).toEqual([
      { instance: id, since: isSteady ? before : after },
    ]);
  });

  describe('if about half of the calls fail', () => {
    const failOf20 = (failures: number, reports: number, id = 'pay-1') =>
      world.call({ shop: { [id]: { ...got500, failures } } }, reports);
    const steady = async () => (await why('pay')).verdict?.failing_calls?.steady;

    test.each([
      ['stays', 9, true],
      ['moves', 2, false],
    ])('%s after three reports with %i failures in 20 calls', async (_, failures, isSteady) => {
      const before = failOf20(12, 4);
      failOf20(failures, 3);
      const after = failOf20(12, 2);
      expect(await steady()).toEqual([{ instance: 'pay-1', since: isSteady ? before : after }]);
    });

    test.each([
      [3, 0, 'pay-1'],
      [0, 3, 'pay-1'],
      [3, 3, 'pay-10'],
    ])('stays with %i reports below half before a restart, and %i after it at %s', async (before, after, id) => {
      const since = failOf20(12, 4);
      failOf20(9, before);
      restart(1, { id });
      failOf20(9, after, id);
      failOf20(12, 2, id);
      expect(await steady()).toEqual([{ instance: id, since }]);
    });

    test('moves to a restart after which more calls fail than in most reports before it', async () => {
      failOf20(11, 2);
      failOf20(7, 20);
      restart(1);
      const since = failOf20(13, 4);
      expect(await steady()).toEqual([{ instance: 'pay-1', since }]);
    });

    test('is not before the restart of an instance that had stayed below half', async () => {
      failOf20(12, 2, 'pay-2');
      failOf20(8, 2);
      restart(1);
      const since = failOf20(12, 2);
      expect(await steady()).toEqual([{ instance: 'pay-1', since }]);
    });
  });

  test.each([
    ['an alarm', got500, 'calls'],
    ['failures below an alarm', { ...got500, failures: 7 }, 'some_calls'],
  ] as const)('of %s is not that of another environment with the same caller', async (_, counts, seen) => {
    world.start('tax/tax-1', { environment: 'staging' });
    world.start('tax/tax-2', { environment: 'production' });
    world.call({ desk: { 'tax-2': counts } }, 1);
    world.wait(30);
    const ofStaging = world.call({ desk: { 'tax-1': counts } }, 6);
    const ofProduction = world.call({ desk: { 'tax-1': counts, 'tax-2': counts } }, 3);
    expect(await factsOf('tax', seen, 'staging')).toMatchObject([{ at: ofStaging }]);
    expect(await factsOf('tax', seen, 'production')).toMatchObject([{ at: ofProduction }]);
  });

  test('is not moved by later failures in another environment', async () => {
    world.start('tax/tax-1', { environment: 'staging' });
    world.start('tax/tax-2', { environment: 'production' });
    world.call({ desk: { 'tax-1': got500 } });
    world.call({ desk: { 'tax-2': got500 } }, 6);
    const at = world.call({ desk: { 'tax-1': got500, 'tax-2': got500 } });
    expect(await factsOf('tax', 'calls', 'staging')).toContainEqual(
      expect.objectContaining({ environment: 'staging', at }),
    );
  });

  test('is that of the first caller, so the headline names no caller that has joined later', async () => {
    const first = world.call(payFails, 6);
    world.call({ ...payFails, admin: { 'pay-1': got500, 'pay-2': got500 } });
    const { summary, began_at } = await why('pay');
    expect(summary).toContain(`Calls to pay have been failing since ${first.slice(0, 19)}Z, while`);
    expect(began_at).toBe(first);
  });

  test('is not steady at a site that had worked before its restart', async () => {
    world.call({ shop: { 'pay-1': got500 } });
    restart(2);
    const after = world.call(payFails);
    expect((await why('pay')).verdict?.failing_calls?.steady).toContainEqual({ instance: 'pay-2', since: after });
  });
});

describe('a release after one instance has long failed', () => {
  const oneFails: Traffic = { shop: { 'pay-1': got500, 'pay-2': {} } };
  const elsewhere = (n: number) => ({ version: '2.0.0', id: `pay-${n}0`, host: `10.0.2.${n}` });

  test.each<[string, Traffic, Traffic]>([
    ['all instances failed before', payFails, { shop: { 'pay-10': got500, 'pay-20': got500 } }],
    [
      'nobody had called the other instance',
      { shop: { 'pay-1': got500 } },
      { shop: { 'pay-10': got500, 'pay-20': got500 } },
    ],
    ['one instance fails, as before', oneFails, { shop: { 'pay-10': got500, 'pay-20': {} } }],
  ])('is no suspect if %s', async (_, before, after) => {
    world.call(before, 12);
    for (const n of [1, 2]) restart(n, elsewhere(n));
    world.call(after, 3);
    expect((await why('pay')).summary).not.toContain('cause');
  });

  test.each([1, 2, 6])('is no suspect if the failures had spread %i reports before it', async (reports) => {
    world.call(oneFails, 12);
    world.call(payFails, reports);
    for (const n of [1, 2]) restart(n, elsewhere(n));
    world.call({ shop: { 'pay-10': got500, 'pay-20': got500 } }, 3);
    expect((await why('pay')).summary).not.toContain('cause');
  });

  test.each([
    ['only the other one', [2], 3],
    ['both', [1, 2], 3],
    ['both, 20 minutes ago', [1, 2], 120],
  ])('is in the table of changes if it has replaced %s', async (_, replaced, reports) => {
    const since = world.call(oneFails, 120);
    for (const n of replaced) restart(n, { version: '2.0.0' });
    world.call(payFails, reports);
    const answer = await why('pay');
    expect(answer).toMatchObject({ began_at: since, changes: [{ kind: 'release', after: '2.0.0' }] });
    expect(answer).not.toHaveProperty('cause');
  });
});

describe('the search for causes', () => {
  const chain: Traffic = { edge: { 'shop-1': { failure: '502' } }, ...payFails };

  function needDatabase(): void {
    world.start('db/db-1');
    for (const n of [1, 2]) world.start(`pay/pay-${n}`, { host: `10.0.1.${n}`, dependencies: ['db'] });
    world.wait(3_700);
  }

  test('leads through failing calls to a crashed dependency', async () => {
    needDatabase();
    world.crash('db/db-1');
    world.call(chain);
    const answer = await why('shop');
    expect(answer).toMatchObject({ cause: 'dependency', cause_path: ['shop', 'pay', 'db'] });
    expect(answer.summary).toContain('dependency db (shop → pay → db): instance db-1 crashed with exit code 7.');
    const codec = messageOf<object>('manifest.v1.Explanation');
    expect(codec.deserialize(codec.serialize(answer))).toMatchObject(JSON.parse(JSON.stringify(answer)));
  });

  describe('beside the node web-3', () => {
    const ofNode = `${agentService}/web-3`;

    beforeEach(() => {
      needDatabase();
      const node = { name: 'web-3', address: '10.0.1.3', meta: {}, version: '0.7.0' };
      const { body, own } = toHostedRegistration({ node, service: null, checks: [], maintenance: null });
      const record = { ...registration(agentService, node.name, body.metadata), ...own };
      world.apply({ type: 'register', registration: record, validateDependencies: false });
      world.start('pay/pay-3', { host: node.address, dependencies: ['db'], [nodeKey]: node.name });
      world.wait(900);
    });

    test.each<[string, () => unknown]>([
      ['was drained', () => world.drain(ofNode)],
      ['stopped sending heartbeats', () => world.lapse(ofNode)],
    ])('finds the dependency of the instances on other nodes, if that node %s', async (words, stage) => {
      world.wait(40, 'pay/pay-3', ofNode);
      world.lapse('pay/pay-3');
      stage();
      world.start('pay/pay-4', { host: '10.0.1.4', dependencies: ['db'] });
      world.wait(300);
      world.crash('db/db-1');
      world.call(payFails);
      const { summary } = await why('pay');
      expect(summary).toContain(words);
      expect(summary).toContain('its dependency db: instance db-1 crashed with exit code 7');
    });

    test('suspects no dependency if calls fail only on that node, and its agent is silent', async () => {
      world.wait(20, ofNode);
      world.lapse(ofNode);
      world.crash('db/db-1');
      world.call({ shop: { 'pay-3': got500 } });
      const { summary, cause } = await why('pay');
      expect(summary).toContain('On the node web-3');
      expect(summary).toContain('from shop to pay-3');
      expect(cause).toBeUndefined();
    });
  });

  test.each<[string, string, () => unknown]>([
    ['has run all the time', 'shop', () => {}],
    ['has only restarted', 'shop', () => [world.stop('shop/shop-1', 'exit code 0'), world.start('shop/shop-1')]],
    ['is not registered', 'desk', () => {}],
    ['has just started', 'job', () => world.start('job/job-1')],
  ])('only dates a dependency that crashed long before, if the caller %s', async (_, caller, stage) => {
    needDatabase();
    world.crash('db/db-1');
    world.wait(900);
    stage();
    world.call({ [caller]: { 'pay-1': got500, 'pay-2': got500 } });
    const { cause, summary } = await why('pay');
    expect(cause).toBeUndefined();
    expect(summary).toMatch(/db went down at \S+, and calls to pay began to fail at /);
  });

  test.each<[string, () => unknown, string | undefined]>([
    [
      'a release has come since',
      () => [1, 2].map((n) => world.start(`pay/pay-${n}`, { version: '2.0.0', dependencies: ['db'] })),
      'release',
    ],
    ['it has returned', () => [world.start('db/db-1'), world.wait(900)], undefined],
  ])('does not suspect a dependency that crashed long before, if %s', async (_, stage, expected) => {
    needDatabase();
    world.crash('db/db-1');
    world.wait(900);
    stage();
    world.start('job/job-1');
    world.call({ job: { 'pay-1': got500, 'pay-2': got500 } });
    const { cause, cause_path, summary } = await why('pay');
    expect([cause, cause_path]).toEqual([expected, undefined]);
    expect(summary).not.toContain('is its dependency');
  });

  test.each<[string, () => unknown]>([
    ['after the calls began to fail', () => [world.call(chain, 6), world.crash('db/db-1')]],
    ['long before', () => [world.crash('db/db-1'), world.wait(900)]],
  ])('does not blame a dependency that crashed %s', async (_, crash) => {
    needDatabase();
    crash();
    world.call(chain);
    expect((await why('shop')).cause_path).toEqual(['shop', 'pay']);
    expect(await why('pay')).not.toHaveProperty('cause');
  });

  test('does not blame a dependency for one instance whose peer works', async () => {
    needDatabase();
    world.crash('db/db-1');
    world.call({ shop: { 'pay-1': got500, 'pay-2': {} } });
    const { cause, summary } = await why('pay');
    expect([cause, summary]).toEqual([undefined, expect.stringContaining('Its dependency db is down.')]);
  });

  test('takes a peer that has failed for a survivor only when it has answered again', async () => {
    needDatabase();
    world.crash('db/db-1');
    world.call(payFails);
    restart(2);
    world.call({ shop: { 'pay-1': got500 } }, 4);
    expect((await why('pay')).cause).toBe('dependency');
    world.call({ shop: { 'pay-1': got500, 'pay-2': {} } }, 1);
    expect(await why('pay')).not.toHaveProperty('cause');
  });

  test('does not suspect calls that began to fail later', async () => {
    world.call({ edge: { 'shop-1': got500 } }, 6);
    world.call(chain);
    expect(await why('shop')).not.toHaveProperty('cause');
  });

  test('leads from a failed check along calls that nobody has declared', async () => {
    world.start('cart/cart-1', { hasCheck: true });
    world.report('cart/cart-1', 'passing');
    world.wait(3_700);
    world.call({ cart: { 'pay-1': got500, 'pay-2': got500 } });
    world.report('cart/cart-1', 'critical', 'HTTP 503');
    expect((await why('cart')).cause_path).toEqual(['cart', 'pay']);
  });
});

describe('a change just before the trouble', () => {
  test('is stated in the reports on both ends if it is a restart with the same version', async () => {
    restart(2);
    world.call({ shop: { 'pay-2': got500 } });
    for (const service of ['pay', 'shop'])
      expect((await why(service)).changes).toMatchObject([{ kind: 'restart', service: 'pay', instances: ['pay-2'] }]);
    expect(await why('pay')).not.toHaveProperty('cause');
  });

  test('is stated if it is an outage of a dependency that is over', async () => {
    const at = world.now;
    for (const n of [1, 2]) world.stop(`pay/pay-${n}`, 'exit code 0');
    world.call({ edge: { 'shop-1': got500 } });
    const until = world.now;
    world.start('pay/pay-1');
    expect(await factsOf('shop', 'outage')).toMatchObject([{ service: 'pay', at, until }]);
  });

  test('is stated if it is a move to another environment, even in the first hour of a service', async () => {
    world.start('mail/mail-1', { environment: 'production' });
    world.wait(60);
    world.stop('mail/mail-1', 'stopped by SIGTERM');
    world.start('mail/mail-1', { environment: 'staging', version: '1.1.0' });
    for (const text of [status(), (await why('mail')).summary])
      expect(text).toContain('mail-1 moved from production to staging.');
  });

  test('displaces no line on failures from the status if it is one of many moves', () => {
    const ids = Array.from({ length: 10 }, (_, n) => `mail${n}/mail-${n}`);
    for (const id of ids) world.start(id, { environment: 'production' });
    world.wait(60);
    for (const id of ids) {
      world.stop(id, 'stopped by SIGTERM');
      world.start(id, { environment: 'staging', version: '1.1.0' });
    }
    world.call({ shop: { 'pay-1': { ...got500, calls: 30, failures: 10 } } }, 3);
    expect(readsOf(world).overview.service_notes_total).toBe(11);
    expect(status()).toContain('10 of 30 calls from shop to pay-1 got 500.');
  });
});

describe('failures below an alarm', () => {
  const aThird = { shop: { 'pay-1': { ...got500, calls: 30, failures: 10 } } };

  test('get one line in the status, and a fact in the answers on both services', async () => {
    const at = world.call(aThird, 3);
    expect(readsOf(world).overview).toMatchObject({ problems: [], service_notes: [{ service: 'pay' }] });
    expect(status()).toContain('10 of 30 calls from shop to pay-1 got 500.');
    for (const service of ['pay', 'shop'])
      expect(await factsOf(service, 'some_calls')).toMatchObject([{ at, callers: ['shop'], calls: 30, failures: 10 }]);
  });

  test('are not dated by the older alarm of another instance', async () => {
    world.call({ shop: { 'pay-2': got500 } }, 12);
    world.call({ shop: { ...aThird.shop, 'pay-2': got500 } }, 3);
    for (const service of ['pay', 'shop'])
      expect((await why(service)).summary).toContain('Further calls fail: 10 of 30 calls from shop to ');
  });

  test.each<[string, () => unknown]>([
    ['are in only two reports', () => world.call(aThird, 2)],
    ['are a few that the caller repeats', () => world.call({ shop: { 'pay-1': { ...got500, calls: 3 } } }, 4)],
    ['have ended', () => [world.call(aThird, 3), world.wait(25)]],
    ['were at an instance that has restarted', () => [world.call(aThird, 3), restart(1)]],
  ])('get no line if they %s', (_, stage) => {
    stage();
    expect(status()).not.toContain('pay');
  });
});

describe('the host of failing instances', () => {
  const refused = { failure: 'connection' } as const;

  test('is named if instances of several services share it', async () => {
    world.start('tax/tax-1', { host: '10.0.1.1' });
    world.call({ shop: { 'pay-1': refused, 'pay-2': {}, 'tax-1': refused } });
    expect(status()).toContain('pay-1 is on the host 10.0.1.1, where calls to tax fail too.');
    expect(await factsOf('tax', 'calls')).toMatchObject([{ host: '10.0.1.1' }]);
  });

  test.each<[string, Traffic]>([
    ['they are on different hosts', payFails],
    ['the other service fails on other hosts too', { ...payFails, edge: { 'tax-1': got500 } }],
    ['one service passes on the failures of the other', { edge: { 'tax-1': got500 }, tax: { 'pay-1': got500 } }],
  ])('is not named if %s', (_, traffic) => {
    world.start('tax/tax-1', { host: '10.0.1.1' });
    world.call(traffic);
    expect(status()).not.toContain('host');
  });
});

test.each([
  ['timeout', 1],
  ['connection', 0],
] as const)('calls that fail by %s make %i facts beside missing heartbeats', async (failure, facts) => {
  world.call({ shop: { 'pay-1': { failure } } }, 4, 'pay/pay-1');
  world.lapse('pay/pay-1');
  expect(await factsOf('pay', 'past_calls')).toHaveLength(facts);
  expect(status().includes('20 of 20 calls from shop to pay-1 timed out on an open connection.')).toBe(facts > 0);
});

describe('beside other failures of calls', () => {
  test('a crash is not blamed on one unreachable instance of a called service', async () => {
    world.start('edge/edge-1');
    world.start('edge/edge-2');
    world.wait(3_700);
    const traffic: Traffic = { edge: { 'pay-1': { failure: 'connection' }, 'pay-2': {} } };
    world.call(traffic, 30);
    world.crash('edge/edge-2');
    world.call(traffic, 1);
    expect((await why('edge')).cause).toBe('crash');
  });

  test('a crash is not blamed on timeouts that began after it', async () => {
    world.start('shop/shop-2');
    world.wait(3_700);
    world.crash('shop/shop-2');
    world.wait(30);
    world.call({ shop: { 'pay-1': { failure: 'timeout' }, 'pay-2': { failure: 'timeout' } } }, 2);
    expect((await why('shop')).cause).toBe('crash');
  });

  test('an instance that has long failed does not hide the cause of a later outage', async () => {
    world.start('stock/stock-1');
    world.call({ shop: { 'pay-1': got500, 'pay-2': {} } }, 120);
    world.call({ ...payFails, pay: { 'stock-1': got500 } }, 3);
    expect((await why('pay')).cause).toBe('dependency');
  });

  test('an instance that has recovered is not listed as failing', async () => {
    world.call({ shop: { 'pay-1': got500 } }, 4);
    world.call({ shop: { 'pay-1': {}, 'pay-2': { ...got500, failures: 1 } } }, 1);
    expect((await why('pay')).summary).not.toContain('pay-1');
  });

  test('an outage is total without a dependent that runs only in another environment', async () => {
    world.start('tax/tax-1', { environment: 'production' });
    world.start('tax/tax-2', { environment: 'staging' });
    world.start('lab/lab-1', { environment: 'staging', dependencies: ['tax'] });
    world.call({ shop: { 'tax-1': got500 } }, 3);
    expect((await why('tax')).verdict?.failing_calls?.total).toBe(true);
  });
});
