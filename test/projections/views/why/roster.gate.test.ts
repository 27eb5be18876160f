import { beforeEach, expect, test } from 'vitest';
import { toHostedRegistration } from '../../../../src/shared/consul/hosted-registration.ts';
import { agentService } from '../../../../src/shared/replicated/nodes/nodes.ts';
import { Incidents } from '../../../harness/incidents.ts';
import { registration } from '../../../harness/machine-driver.ts';

let stage: Incidents;
beforeEach(() => {
  stage = new Incidents();
  for (const id of 'abc') stage.start(`web/${id}`, { host: id });
  stage.wait(4_000);
});

const summaryOf = async (at?: string) => (await stage.why('web', { at })).summary;
const state = (count: number) =>
  stage.apply({ type: 'expect', name: 'web', environment: 'production', count, actor: 'ops' });

test('states the count after clean stops, now and for an earlier time', async () => {
  for (const id of 'bc') stage.stop(`web/${id}`);
  const at = stage.now;
  expect(await summaryOf()).toMatch(/^web is up: 1 of 3 instances is serving.* instances b and c were deregistered/);
  stage.wait(9_000);
  expect(await summaryOf()).toContain(': 1 instance is serving.');
  expect(await summaryOf(at)).toContain('1 of 3 instances was serving');
});

test('names expect after 10 minutes, which then ends the outage and is one of its facts', async () => {
  stage.crash('web/a');
  const at = stage.now;
  stage.wait(599);
  expect(await summaryOf()).not.toContain('expect');
  stage.wait(2);
  expect(await summaryOf()).toContain('"chora-manifest expect web 2"');
  state(2);
  const ended_at = stage.now;
  stage.wait(60);
  for (const query of [{}, { at }]) {
    const why = await stage.why('web', query);
    expect(why).toMatchObject({ cause: 'crash', began_at: at, ended_at });
    expect(why.facts.at(-1)).toMatchObject({ at: ended_at, actor: 'ops' });
  }
});

test('knows that expected instances lacked at an earlier time', async () => {
  state(5);
  stage.wait(700);
  expect(await summaryOf(stage.now)).toMatch(/^web lacked instances.* 3 of 5/);
});

test('ends an outage when its vacancy lapses', async () => {
  stage.crash('web/a');
  stage.wait(3_600);
  const ended_at = stage.now;
  stage.wait(500);
  expect(await stage.why('web')).toMatchObject({ cause: 'crash', ended_at });
});

test('explains an instance that a reboot has lost, even after its return', async () => {
  const boot = (id: string) => {
    const node = { name: 'c', address: '10.0.0.3', meta: {}, version: '0.4.0' };
    const { body, own } = toHostedRegistration({
      node,
      service: null,
      checks: [],
      maintenance: null,
      claim: { id },
    });
    const hosted = { ...registration(agentService, 'c', body.metadata), ...own };
    stage.apply({ type: 'register', registration: hosted, validateDependencies: false });
  };
  boot('first');
  stage.stop('web/c');
  const began_at = stage.now;
  stage.wait(60, `${agentService}/c`);
  stage.lapse(`${agentService}/c`);
  boot('second');
  stage.wait(700);
  const at = stage.now;
  expect(await summaryOf()).toMatch(/^web has been partly down.*has not returned from the reboot/);
  stage.wait(60);
  stage.start('web/c');
  expect(await stage.why('web', { at })).toMatchObject({ began_at, ended_at: stage.now });
});

test('mentions a crash whose replacement had started first', async () => {
  stage.start('web/d');
  stage.wait(20);
  stage.crash('web/a');
  expect(await summaryOf()).toMatch(/^web is up: 3 instances are serving. At \S+ instance a crashed/);
});

test('lists an earlier crash whose vacancy a short job has closed', async () => {
  stage.crash('web/a');
  stage.start('web/job');
  stage.stop('web/job', 'exit code 0');
  stage.wait(300);
  stage.crash('web/b');
  expect(await summaryOf()).toMatch(/Instance b crashed.*1 such failure of a /);
});

test.each([{ environment: 'production' }, { region: 'eu' }] as const)(
  'misses no instance that returns with %j',
  async (metadata) => {
    stage.start('shop');
    stage.crash('shop');
    stage.wait(10);
    stage.start('shop', metadata);
    expect((await stage.why('shop')).summary).toMatch(/^shop is up: 1 instance is serving\. It was down/);
  },
);

test('has one sentence for several drains', async () => {
  for (const id of 'ab') {
    stage.drain(`web/${id}`);
    stage.wait(5);
  }
  expect(await summaryOf()).toContain('instances a and b were drained by ops (10.0.0.8).');
});

test('names a shared id and a lock of that name beside the cause', async () => {
  stage.start('web/b', { host: 'clone' });
  for (const owner of ['one', 'two'])
    stage.apply({ type: 'claim-lock', name: 'web', claimId: owner, owner, ttl: 300, queue: true, maxBytes: 1e6 });
  stage.crash('web/a');
  expect(await summaryOf()).toMatch(
    /a crashed.*"b:80" and "clone:80" .* id b.*lock web is held by "one", with 1 waiting/,
  );
});

test('counts the processes that ended without a word, because the next one took their id', async () => {
  for (const id of 'abcabc') {
    stage.wait(5);
    stage.start(`web/${id}`);
  }
  expect(await summaryOf()).toContain('Instances a, b and c restarted 6 times in the last 15 minutes.');
});

test('a new registration is no restart if the history has lost the failure before it', async () => {
  stage.wait(40, 'web/a');
  stage.lapse('web/a');
  stage.wait(40);
  stage.lapse('web/a', 'removed');
  stage.history.reset(stage.state.position);
  stage.wait(5);
  stage.start('web/a');
  expect(await summaryOf()).not.toContain('restarted');
});

test.each([
  ['has', false],
  ['has lost', true],
])('mentions a replaced instance once if the history %s the failure before its expiry', async (_, isLost) => {
  stage.start('web/d', { host: 'd', hasCheck: true });
  stage.report('web/d', 'passing');
  stage.wait(700);
  stage.start('web/e', { host: 'e' });
  const at = stage.now;
  stage.report('web/d', 'critical', 'HTTP 503');
  stage.wait(30);
  if (isLost) stage.history.reset(stage.state.position);
  stage.lapse('web/d', 'removed');
  stage.start('web/f', { host: 'f' });
  const text = expect.stringMatching(/^At \S+, the http check of instance d .* failed with "HTTP 503"\.$/);
  expect((await stage.why('web')).current_facts).toMatchObject([{ kind: 'restart', at, text }]);
});

test('a member without the events of a series of restarts does not claim that the instance failed', async () => {
  for (let round = 0; round < 4; round++) {
    stage.wait(20);
    stage.start('web/a');
    stage.wait(20);
    stage.stop('web/a');
  }
  stage.start('web/a');
  expect(await summaryOf()).toMatch(/Instance a restarted \d times/);
  stage.history.reset(stage.state.position);
  expect(await summaryOf()).toMatch(/Instance a restarted or failed \d times/);
});
