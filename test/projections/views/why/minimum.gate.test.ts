import { beforeEach, expect, test } from 'vitest';
import { renderOverview } from '../../../../src/cli/commands/cluster/status.ts';
import type { CommandIo } from '../../../../src/cli/terminal/command-io.ts';
import { renderHistory } from '../../../../src/cli/terminal/history-table.ts';
import { describingChanges } from '../../../../src/projections/history/past-changes.ts';
import { makingOverview } from '../../../../src/projections/views/overview-maker.ts';
import { inOneGo } from '../../../../src/shared/base/slices.ts';
import { toHostedRegistration } from '../../../../src/shared/consul/hosted-registration.ts';
import type { RegistryEvent } from '../../../../src/shared/replicated/machine.ts';
import { agentService } from '../../../../src/shared/replicated/nodes/nodes.ts';
import { Incidents } from '../../../harness/incidents.ts';
import { registration } from '../../../harness/machine-driver.ts';

const actor = 'ops (10.0.0.8)';

let stage: Incidents;
beforeEach(() => {
  stage = new Incidents();
  for (const id of 'abc') stage.start(`api/${id}`, { min_up: 2, hasCheck: true });
  for (const id of 'abc') stage.report(`api/${id}`, 'passing');
  stage.wait(900);
});

const summaryOf = async (service = 'api') => (await stage.why(service)).summary;

function status(): string {
  const { catalog, position } = stage.state;
  return renderOverview(
    inOneGo(makingOverview(catalog, position, stage.history.recent, { rosters: stage.state.rosters })).value,
    false,
  );
}

const groupsOf = (events: readonly RegistryEvent[]) =>
  inOneGo(describingChanges(events.toReversed(), {}, true, 10)).changes;

test('names a forced drain and its caller', async () => {
  stage.drain('api/a');
  stage.apply({ type: 'set-maintenance', name: 'api', id: 'b', draining: true, force: true, actor });
  expect((await summaryOf()).replaceAll(/\S+Z/g, 'TIME')).toBe(
    `api is below its minimum: 1 of 3 instances is serving. At TIME, instance a was drained by ${actor}. At TIME, instance b was drained by ${actor}, and that drain was forced below the minimum of 2. api needs 2 instances up.`,
  );
  expect(status()).toContain('below its minimum; 1 serving, min_up is 2');
  expect(status()).toContain('that drain was forced below the minimum of 2');
});

test('names a crash during a drain', async () => {
  stage.drain('api/a', true, 'forced below min_up 2');
  stage.crash('api/b');
  expect(await summaryOf()).toMatch(/1 of 3 .*Instance b crashed.*instance a was drained by ops.*needs 2 instances up/);
  expect(await summaryOf()).not.toContain('that drain was forced');
  expect(status()).toMatch(/b crashed \(exit code 7\); 1 serving, min_up is 2/);
});

test('reports a minimum that blocks every drain, without calling it a problem', async () => {
  expect(status()).not.toContain('blocks');
  stage.stop('api/c');
  expect(await summaryOf()).toMatch(/^api is up: 2 of 3 .* blocks every drain/);
  expect(status()).toMatch(/no service needs attention\n.*api needs 2 instances up, which blocks every drain/s);
  stage.stop('api/b');
  expect(await summaryOf()).toMatch(/^api is below its minimum: .* instances b and c were deregistered by ops/);
});

test('sees no problem and no outage in a safe restart', async () => {
  stage.drain('api/a');
  stage.report('api/a', 'critical');
  stage.wait(60);
  expect(status()).toContain('no service needs attention');
  expect(await summaryOf()).toMatch(/^api is up\b(?!.*down)/);
  stage.report('api/a', 'passing');
  stage.drain('api/a', false);
  expect(await summaryOf()).toMatch(/^api is up\b(?!.*down)/);
});

test('reports a restart that has not ended after 10 minutes', async () => {
  stage.drain('api/a');
  stage.report('api/a', 'critical');
  stage.wait(601);
  expect(await summaryOf()).toMatch(/^api has been partly down/);
});

test('groups drains of one service that began at different times', () => {
  for (const id of 'ab') stage.start(`web/${id}`);
  const events = [...'ab'].flatMap((id) => {
    stage.wait(1);
    return stage.apply({ type: 'set-maintenance', name: 'web', id, draining: true }).events;
  });
  expect(groupsOf(events)).toMatchObject([{ instances: 2 }]);
});

test('groups the drains of a rolling restart only if they overlapped', () => {
  stage.start('api/d');
  const from = stage.state.position.revision;
  for (const ids of ['a', 'bc']) {
    for (const id of ids) stage.drain(`api/${id}`);
    for (const status of ['critical', 'passing'] as const) for (const id of ids) stage.report(`api/${id}`, status);
    for (const id of ids) stage.drain(`api/${id}`, false);
  }
  const events = [...stage.history.recent.ofService('api')].filter(({ revision }) => revision > from).reverse();
  expect(groupsOf(events).map(({ instances }) => instances)).toEqual([2, 2, 2, 2, 1, 1, 1, 1]);
});

test('shows an output with line breaks in one row', () => {
  stage.report('api/a', 'critical', 'disk\r\nfull');
  const changes = groupsOf([...stage.history.recent.ofService('api')].slice(0, 1));
  expect(renderHistory(changes, [], true, { colour: false } as CommandIo)).toContain('disk full');
});

test('shows the drain of a node as one action, and a forced service beside it', async () => {
  const node = { name: 'db-1', address: '10.0.0.1', meta: {}, version: '0.3.0' };
  for (const Name of [null, 'db', 'mail', 'queue']) {
    const service = Name === null ? null : { Name, Port: 80 };
    const { body, own } = toHostedRegistration({ node, service, checks: [], maintenance: null });
    const metadata = { ...body.metadata, ...(Name === 'queue' && { min_up: '1' }) };
    const hosted = { ...registration(body.name, 'one', metadata), ...own };
    stage.apply({ type: 'register', registration: hosted, validateDependencies: false });
  }
  const services = [agentService, 'db', 'mail', 'queue'].map((name) => ({ name }));
  const drain = { node: 'db-1', draining: true, note: 'kernel', force: true, services, actor };
  const changes = groupsOf(stage.apply({ type: 'set-node-maintenance', ...drain }).events);
  const rows = renderHistory(changes, [], true, { colour: false } as CommandIo)
    .trim()
    .split('\n')
    .slice(1);
  expect(rows).toEqual([
    expect.stringMatching(/queue +one +ops .*forced below min_up 1: kernel$/),
    expect.stringMatching(/node db-1, 3 instances +ops .*kernel$/),
  ]);
  expect(await summaryOf('db')).toContain('the node db-1 was drained with the reason "kernel"');
});

test('advises no lower minimum while failed instances are missing', async () => {
  stage.crash('api/c');
  for (const text of [await summaryOf(), status()]) {
    expect(text).toContain('which blocks every drain.');
    expect(text).not.toContain('lower min_up');
    expect(text).not.toContain('lower min_up');
  }
});
