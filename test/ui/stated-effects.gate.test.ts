/** Confirms each dialog that changes something, and compares its statements with what clients and DNS then get. */
import { Resolver } from 'node:dns/promises';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterAll, beforeAll, beforeEach, expect, it } from 'vitest';
import { ManifestClient } from '../../src/client/index.ts';
import type { Environment, RegistrationBody } from '../../src/shared/replicated/records.ts';
import { type Cluster, freePorts, startCluster } from '../harness/cluster.ts';
import { call } from '../harness/rest.ts';
import { patienceMs, waitFor } from '../harness/wait-for.ts';
import { startAgent } from '../server/api/access/nodes/hosts.ts';
import { adminToken } from '../server/security/secured.ts';
import { describeInBrowser, headline, openUi } from './browser.ts';
import { longLease } from './registry.ts';
import { button, signIn } from './secured-ui.ts';

const preview = 'pr-1-on-staging';
const resolver = new Resolver({ timeout: patienceMs });
const clients: ManifestClient[] = [];
let cluster: Cluster;
let url: string;
let page: Awaited<ReturnType<typeof openUi>>;

function clientIn(environment?: Environment): ManifestClient {
  const client = new ManifestClient(url, { environment, timeoutMs: patienceMs });
  clients.push(client);
  return client;
}

/** Each instance has a client of its own, which sends a heartbeat every second. */
function keep(name: string, host: number, environment?: Environment, more: Partial<RegistrationBody> = {}) {
  return clientIn().keepRegistered({
    name,
    id: `${name}-${host}`,
    version: '1.0.0',
    interfaces: { REST: `http://10.0.0.${host}:80` },
    metadata: { ...(environment && { environment }) },
    ttl: { ...longLease, heartbeat_interval: 1 },
    ...more,
  });
}

async function crash(kept: Awaited<ReturnType<typeof keep>>): Promise<void> {
  await kept.stop({ reason: 'exit code 7' });
}

/** Returns the last bytes of the addresses in DNS. */
async function hostsInDns(name: string): Promise<number[]> {
  const addresses = await resolver.resolve4(`${name}.service.manifest`).catch((error) => {
    if (error.code !== 'ENOTFOUND' && error.code !== 'ENODATA') throw error;
    return [];
  });
  return addresses.map((address) => Number(address.split('.')[3])).sort();
}

async function lookUp(name: string, environment?: Environment): Promise<string | null> {
  const found = await clientIn(environment)
    .getService(name)
    .catch(() => null);
  return found?.id ?? null;
}

const passingInConsul = async (name: string): Promise<number> =>
  (await call(url, 'GET', `/v1/health/service/${name}?passing`)).body.length;

const put = (path: string, body: string) => fetch(`${url}/v1/${path}`, { method: 'PUT', body });
const open = (path: string) => page.goto(`${url}/ui/#${path}`);
const dialog = () => page.getByRole('dialog');
const expectedNumber = () => page.getByLabel('Instances that should serve');

async function confirm(label: string, ...statements: readonly (string | RegExp)[]): Promise<void> {
  for (const statement of statements) await dialog().getByText(statement).waitFor();
  await dialog().getByRole('button', { name: label, exact: true }).click();
  await dialog().waitFor({ state: 'detached' });
}

describeInBrowser('the effects that a dialog states', () => {
  beforeAll(async () => {
    const [port] = await freePorts(1);
    // Only a member in a process of its own can probe checks.
    cluster = await startCluster({ nodes: 1, env: { MANIFEST_DNS_PORT: `${port}`, MANIFEST_ANONYMOUS: 'write' } });
    url = cluster.urls[0] ?? '';
    resolver.setServers([`127.0.0.1:${port}`]);
    for (const environment of ['production', 'staging'] as const) await keep('other', environment.length, environment);
    page = await openUi(url);
    await button(page, 'Sign in').click();
    await signIn(page, adminToken);
    await button(page, 'Sign out').waitFor();
  });
  beforeEach(async () => {
    await open('/nothing');
    await page.getByText('No such page.').waitFor();
  });
  afterAll(async () => {
    for (const client of clients) client.close();
    await cluster.stop();
  });

  it('hold for a weight, a drain and its end', async () => {
    await Promise.all([keep('web', 1, 'production'), keep('web', 2, 'production'), keep('web', 3, 'staging')]);
    await open('/services/web?instance=web-1');
    await button(page, 'Set weight of web-1').click();
    await dialog().getByLabel('Weight').fill('300');
    await confirm('Set weight', '75% of their requests');
    const weights = (await resolver.resolveSrv('web.service.manifest')).map(({ weight }) => weight);
    expect(Math.max(...weights) / weights.reduce((sum, each) => sum + each)).toBeCloseTo(0.75);

    await button(page, 'Drain web-1').click();
    await confirm('Drain', '1 other instance stays up in production.', 'clients prefer the other instances');
    expect([await hostsInDns('web'), await lookUp('web')]).toEqual([[2], 'web-2']);
    await button(page, 'Undrain web-1').click();
    await confirm('Undrain', 'Clients send requests to this instance again.');
    expect(await hostsInDns('web')).toEqual([1, 2]);
  });

  it('hold for the drain of the last instance of an environment', async () => {
    await Promise.all([keep('last', 1, 'production'), keep('last', 2, 'staging')]);
    await open('/services/last?instance=last-1');
    await button(page, 'Drain last-1').click();
    await confirm('Drain', 'use it as a last resort', "Consul's API will find no healthy instance in production.");
    expect([await hostsInDns('last'), await lookUp('last'), await passingInConsul('last')]).toEqual([[1], 'last-1', 0]);
  });

  it('hold for the drain of a leader', async () => {
    for (const host of [1, 2]) await keep('cron', host, 'production', { candidate: true });
    await open('/services/cron?instance=cron-1');
    await button(page, 'Drain cron-1').click();
    await confirm('Drain', 'another candidate will take over');
    await expect.poll(() => hostsInDns('leader.cron')).toEqual([2]);
  });

  it('hold for the deregistration of a drained instance with a check, which its client registers again', async () => {
    await using server = createServer((_, response) => response.end()).listen(0, '127.0.0.1');
    await once(server, 'listening');
    const interfaces = { REST: `http://127.0.0.1:${(server.address() as AddressInfo).port}` };
    const checks = [{ type: 'http', target: interfaces.REST, interval: 1 }] as const;
    // A member refuses checks until its process for probes has started.
    await waitFor(() => keep('checked', 1, undefined, { interfaces, checks }), { what: 'the registration' });
    await keep('checked', 2);
    await clientIn().setMaintenance({ name: 'checked', id: 'checked-1', draining: true });
    expect(await hostsInDns('checked')).toEqual([2]);
    await open('/services/checked?instance=checked-1');
    await button(page, 'Deregister checked-1').click();
    await confirm('Deregister', /registers again at its next heartbeat, without a drain.*drain it instead/);
    await expect.poll(() => hostsInDns('checked')).toEqual([1, 2]);
  });

  it.each([
    ['young', undefined, 'Callers without an environment will get young from staging.', 'young'],
    ['trial', preview, `Callers in ${preview} will get trial from staging.`, `${preview}.or-base.trial`],
  ] as const)('hold for the removal of the last instance of %s in %s', async (name, environment, statement, inDns) => {
    await Promise.all([keep(name, 1, environment, { ttl: longLease }), keep(name, 2, 'staging')]);
    expect(await hostsInDns(inDns)).toEqual([1]);
    await open(`/services/${name}?instance=${name}-1&environment=${environment ?? 'production'}`);
    await button(page, `Deregister ${name}-1`).click();
    await confirm('Deregister', statement);
    expect([await hostsInDns(inDns), await lookUp(name, environment)]).toEqual([[2], `${name}-2`]);
  });

  it('hold for a crashed service of production, which Enter alone does not retire', async () => {
    const [own] = await Promise.all([keep('pay', 1, 'production'), keep('pay', 2, 'staging')]);
    await crash(own);
    await open('/services/pay');
    await button(page, 'Set expected number').click();
    expect(await expectedNumber().inputValue()).toBe('1');
    await expectedNumber().press('Enter');
    await dialog().waitFor({ state: 'detached' });
    expect([await hostsInDns('pay'), await lookUp('pay')]).toEqual([[], null]);

    await button(page, 'Set expected number').click();
    await expectedNumber().fill('0');
    await confirm('Retire', 'Callers without an environment will get pay from staging.');
    expect([await hostsInDns('pay'), await lookUp('pay')]).toEqual([[2], 'pay-2']);
  });

  it('hold for the release of the name that a preview keeps', async () => {
    const [own] = await Promise.all([keep('cart', 1, preview), keep('cart', 2, 'staging')]);
    await crash(own);
    await open(`/services/cart?environment=${preview}`);
    expect(await hostsInDns(`${preview}.or-base.cart`)).toEqual([]);
    await button(page, 'Release the name').click();
    await confirm('Release', `Callers in ${preview} will get cart from staging.`);
    expect([await hostsInDns(`${preview}.or-base.cart`), await lookUp('cart', preview)]).toEqual([[2], 'cart-2']);
  });

  it('hold for an expected number, which the dialog, the page and the list then show', async () => {
    for (const host of [1, 2, 3]) await keep('mail', host, 'production');
    await clientIn().setMaintenance({ name: 'mail', id: 'mail-3', draining: true });
    await open('/services/mail');
    await button(page, 'Set expected number').click();
    await expectedNumber().fill('5');
    await confirm(
      'Set number',
      'expect 5 serving instances. One that has not started after 10 min',
      'No instance is started or stopped.',
    );
    expect(await hostsInDns('mail')).toEqual([1, 2]);
    await headline(page, '2 of 5').waitFor();
    await button(page, 'Set expected number').click();
    await expect.poll(() => expectedNumber().inputValue()).toBe('5');
    await open('/services?name=mail');
    await page.getByRole('row', { name: /mail 2 of 5/ }).waitFor();
  });

  it('hold for a node with services in two environments, whose page counts both and names who drained it', async () => {
    const agent = await startAgent(url, 'h1');
    for (const [Name, environment] of [
      ['shop', 'production'],
      ['demo', 'staging'],
    ] as const) {
      await call(agent, 'PUT', '/v1/agent/service/register', { Name, Port: 80, Meta: { environment } });
      await keep(Name, 2, environment);
    }
    const inDns = async () => [await hostsInDns('shop'), await hostsInDns('staging.demo')];
    await expect.poll(inDns).toEqual([
      [1, 2],
      [1, 2],
    ]);
    await open('/nodes/h1?environment=staging');
    await headline(page, '2 of 2 instances serving.').waitFor();
    await button(page, 'Drain node').click();
    await confirm('Drain', 'This drains shop in production.', 'This drains demo in staging.', 'shop keeps 1 serving');
    expect(await inDns()).toEqual([[2], [2]]);
    await page.locator('.change', { hasText: /Node h1 draining.* by admin-token/ }).waitFor();
    await button(page, 'Undrain node').click();
    await confirm('Undrain', 'This undrains shop in production.', 'This undrains demo in staging.');
    expect(await inDns()).toEqual([
      [1, 2],
      [1, 2],
    ]);
  });

  it('hold for the revocation of a lock', async () => {
    const held = await clientIn().acquireLock('report', { owner: 'first' });
    const next = clientIn().acquireLock('report', { owner: 'second' });
    await open('/locks');
    await button(page, 'Revoke report').click();
    await confirm('Revoke', 'first loses the lock', 'second gets the lock next.');
    await expect.poll(() => held.signal.aborted).toBe(true);
    await held.release();
    await (await next).release();
  });

  it('hold for the end of a session, and for the deletion of a key and of a folder', async () => {
    const session = await put('session/create', '{"Name":"vault","TTL":"1h","Behavior":"delete"}');
    const { ID } = (await session.json()) as { ID: string };
    for (const key of [`app/locked?acquire=${ID}`, 'app/a', 'app/b/c', 'app/b/d', 'apple']) await put(`kv/${key}`, '1');
    const keys = async () => (await call(url, 'GET', '/v1/kv/?keys')).body;
    await open('/locks');
    await button(page, 'End vault').click();
    await confirm('End session', 'All keys that the session has locked are deleted.');
    expect(await keys()).toEqual(['app/a', 'app/b/c', 'app/b/d', 'apple']);
    await open('/keys?key=app/a');
    await button(page, 'Delete').click();
    await confirm('Delete');
    await button(page, 'Delete folder').click();
    await confirm('Delete', 'This deletes 2 keys');
    expect(await keys()).toEqual(['apple']);
  });

  it('hold for a token that is limited to staging, and for its deletion', async () => {
    await open('/tokens');
    await page.getByLabel('Name', { exact: true }).fill('tester');
    await page.getByLabel('Environments').fill('staging');
    await button(page, 'Create token').click();
    await page.getByRole('alert').getByText('This token would read all environments').waitFor();
    await page.getByLabel(/^Readable services/).fill('*');
    await button(page, 'Create token').click();
    const authToken = String(await page.locator('.new-token code').textContent());
    using client = new ManifestClient(url, { authToken, timeoutMs: patienceMs });
    const read = async (environment: Environment) => (await client.list({ services: ['other'], environment })).length;
    expect([await read('staging'), await read('production')]).toEqual([1, 0]);

    page.once('dialog', (confirmation) => confirmation.accept());
    await button(page, 'Delete tester').click();
    await page.getByRole('heading', { name: '0 tokens' }).waitFor();
    await expect(read('staging')).rejects.toMatchObject({ code: 'unauthorized' });
  });
});
