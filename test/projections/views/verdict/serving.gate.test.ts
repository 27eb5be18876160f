import { beforeEach, expect, test } from 'vitest';
import { renderOverview } from '../../../../src/cli/commands/cluster/status.ts';
import { inOneGo } from '../../../../src/shared/base/slices.ts';
import { serves, verdictFor } from '../../../../src/shared/model/verdict.ts';
import { findingVerdict } from '../../../harness/verdicts.ts';
import { readsOf } from './reporters.ts';
import { World } from './world.ts';

let world: World;
beforeEach(() => {
  world = new World();
  world.stop('web', 'exit code 0');
});

const verdictOf = (service = 'shop', environment?: string) =>
  inOneGo(findingVerdict(world.records, service, environment));
const status = () => renderOverview(readsOf(world).overview, false);

/** Starts an instance of `shop` for each letter, whose check then has this result. */
function launch(ids: string, result: 'passing' | 'critical', options: Parameters<World['start']>[1] = {}): void {
  for (const id of ids) {
    world.start(`shop/${id}`, { hasCheck: true, host: `host-${id}`, ...options });
    world.report(`shop/${id}`, result, result === 'critical' ? 'HTTP 503' : '');
  }
  world.wait(100);
}

test('maintenance does not hide an outage, and status shows its cause and the drain', () => {
  launch('ab', 'passing');
  world.apply({ type: 'set-maintenance', name: 'shop', id: 'a', draining: true, reason: 'new disk' });
  world.wait(120);
  world.report('shop/b', 'critical', 'certificate has expired');
  expect(status()).toMatch(/^0 of 2 instances up/);
  expect(status()).toMatch(/shop +down; b failed a check \(certificate has expired\).* 0 of 2/);
  expect(status()).toMatch(/shop: a has been drained for 2 ?m.* \(new disk\)/);
});

test('added instances are only mentioned, even if they never become ready', () => {
  launch('ab', 'passing', { version: '0.0.0' });
  launch('cde', 'critical', { version: '0.0.0' });
  expect(status()).toMatch(/shop: .* instances c, d and e .* not ready yet\. 2 instances are serving\./);
  world.wait(600);
  expect(verdictOf()).toMatchObject({ state: 'up', serving: 2, failed: 3 });
});

test.each(['crashed', 'unhealthy'])('a %s instance is replaced only by one that serves', (how) => {
  launch('ab', 'passing');
  if (how === 'crashed') world.crash('shop/a');
  else world.report('shop/a', 'critical');
  world.wait(1);
  launch('c', 'critical');
  expect(verdictOf().state).toBe('degraded');
  world.report('shop/c', 'passing');
  expect(verdictOf().state).toBe('up');
});

test('the output of a removed instance is stated only until its id has registered again', () => {
  launch('ab', 'passing');
  world.report('shop/b', 'critical', 'HTTP 404');
  world.wait(61, 'shop/b');
  const { leaseId = 0, checks } = world.state.catalog.find('shop', 'b') ?? {};
  const report = { leaseId, position: 0, revision: checks?.[0]?.revision ?? 0, output: 'HTTP 404' };
  world.apply({ type: 'report-checks', reports: [{ ...report, status: 'critical', removes: true }] });
  expect(world.state.catalog.find('shop', 'b')).toBeFalsy();
  expect(status()).toContain('b failed a check (HTTP 404)');
  world.start('shop/b', { hasCheck: true, host: 'host-b' });
  expect(status()).toMatch(/partly down.* b has not become ready/);
  world.report('shop/b', 'critical', 'connection refused');
  expect(status()).toContain('b failed a check (connection refused)');
});

test('a crash stays the stated failure while the next process of that id starts', () => {
  launch('ab', 'passing');
  world.crash('shop/b');
  launch('b', 'critical');
  expect(status()).toContain('b crashed (exit code 7)');
});

test('an abandoned restart needs attention, and the drain of an operator does not', () => {
  launch('abc', 'passing');
  world.drain('shop/a');
  world.wait(700);
  world.apply({ type: 'set-maintenance', name: 'shop', id: 'b', draining: true, restart: true });
  world.wait(599);
  expect(verdictOf().state).toBe('up');
  world.wait(2);
  expect(status()).toMatch(/shop +stuck in a restart +1 of 3/);
  expect(status()).toContain('chora-manifest drain shop b --undo');
});

test('three slow crashes are flapping, until another version runs', () => {
  world.start('shop/i0');
  const states = [0, 1, 2].map((life) => {
    world.wait(200);
    world.crash(`shop/i${life}`);
    world.wait(4);
    world.start(`shop/i${life + 1}`);
    return verdictOf().state;
  });
  expect(states).toEqual(['up', 'up', 'flapping']);
  world.start('shop/i3', { version: '1.0.1' });
  expect(verdictOf().state).toBe('up');
});

test('restarts of the registry hide neither a failed check nor its output', () => {
  launch('ab', 'passing');
  world.report('shop/b', 'critical', 'disk full');
  for (let restarts = 0; restarts < 2; restarts++) {
    world.newTerm(true);
    expect(verdictOf()).toMatchObject({ state: 'degraded', failure: { kind: 'check', reason: 'disk full' } });
  }
  world.report('shop/b', 'passing');
  expect(verdictOf().state).toBe('up');
});

test('a caller gets the verdict on the instances that it reaches', () => {
  world.start('web', { environment: 'production', dependencies: ['shop'] });
  world.start('shop/a', { manifest_shared: true });
  world.start('shop/b', { environment: 'production' });
  world.lapse('shop/b');
  const isReady = () => serves(verdictFor(verdictOf('web'), verdictOf()));
  expect([isReady(), verdictOf('shop', 'staging').serving]).toEqual([true, 1]);
  world.lapse('shop/a');
  expect([isReady(), verdictOf('shop', 'staging').state]).toEqual([false, 'down']);
});

test('instances that fell silent together get one line', () => {
  const names = ['shop', 'mail', 'cart'];
  for (const name of names) world.start(name, { host: `host-${name}` });
  world.wait(40, ...names);
  for (const name of names) world.lapse(name);
  expect(status()).toMatch(
    /\n3 instances of 3 services on host-cart, host-mail and host-shop fell silent together.*network/,
  );
});

test('status says how long DNS and xDS keep the addresses of a mass silence', () => {
  const names = ['shop', 'mail', 'cart', 'db', 'web'];
  for (const name of names) world.start(name, { host: `host-${name}` });
  world.wait(30, ...names);
  world.apply({ type: 'note-cluster', silence: { lasts: true, hosts: 5, silentHosts: 5, graceMs: 600_000 } }, '');
  for (const name of names) world.lapse(name);
  expect(status()).toContain('For the first 10 min, DNS and xDS keep their addresses');
});

test('a mass silence is the only cause that status names, until it ends', () => {
  const names = ['shop', 'mail', 'cart', 'db', 'web'];
  const note = (lasts: boolean) =>
    world.apply({ type: 'note-cluster', silence: { lasts, hosts: 5, silentHosts: 5, graceMs: 0 } }, '');
  const causes = () => status().match(/^.*silen.*$/gm);
  for (const name of names) world.start(name, { host: `host-${name}` });
  world.wait(30, ...names);
  note(true);
  for (const name of names) world.lapse(name);
  expect(causes()).toEqual([expect.stringContaining('A mass silence began: 5 of 5 hosts')]);
  note(false);
  expect(causes()).toEqual([expect.stringContaining('5 instances of 5 services')]);
});

test('a mass silence does not include an instance that outlived its beginning, and died later', async () => {
  const cutOff = ['cart', 'db', 'mail', 'search', 'web'];
  for (const name of [...cutOff, 'shop']) world.start(name, { host: `host-${name}` });
  world.wait(30, ...cutOff);
  world.apply({ type: 'note-cluster', silence: { lasts: true, hosts: 6, silentHosts: 5, graceMs: 0 } }, '');
  for (const name of cutOff) world.lapse(name);
  world.wait(120);
  world.wait(30, 'shop');
  world.lapse('shop');
  expect(readsOf(world).overview.silences).toMatchObject([{ services: cutOff }]);
  expect((await world.why('mail')).summary).toContain('mass silence');
  expect((await world.why('shop')).summary).not.toContain('mass silence');
});

test('candidates without a leader need attention after the normal time of a handover', () => {
  const ttl = { heartbeat_interval: 100, unhealthy_after: 300, remove_after: 600 };
  const role = { candidate: true, confirms_handover: true, ttl } as const;
  for (const id of 'ab') world.start(`shop/${id}`, { role });
  world.wait(100);
  world.drain('shop/a');
  world.wait(30);
  expect(verdictOf().state).toBe('up');
  world.wait(10);
  expect(status()).toContain('partly served; no leader');
  world.wait(300);
  expect(verdictOf().state).toBe('up');
});
