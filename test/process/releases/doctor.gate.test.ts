/** `doctor` of this build tells a real member of 0.9.0 what the upgrade changes for its callers. */

import { afterEach, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { bundle } from '../../../scripts/bundle.ts';
import type { DoctorCheck } from '../../../src/cli/cluster/checks.ts';
import { ManifestClient } from '../../../src/client/index.ts';
import { adminTokenOf } from '../../../src/server/api/access/secrets.ts';
import { timeLimit } from '../../background/time-limit.ts';
import { run } from '../../cli/command-line.ts';
import { Cluster, clusterSecret } from '../../harness/cluster.ts';
import { buildRelease, latestRelease } from '../../harness/released-programs.ts';
import { call, registration } from '../../harness/rest.ts';
import { patienceMs } from '../../harness/wait-for.ts';

const slow = { timeout: timeLimit(200_000) };
const admin = adminTokenOf(clusterSecret);

async function startRelease(env: Readonly<Record<string, string>> = {}) {
  const program = await buildRelease(latestRelease, bundle);
  const cluster = await Cluster.start({ nodes: 1, env, manual: true });
  cluster.startMember(0, {}, program);
  await cluster.ready();
  const url = cluster.url(0);
  const send = async (method: 'POST' | 'DELETE', path: string, body?: object) => {
    const response = await call(url, method, `/v1/${path}`, body, { headers: { authorization: `Bearer ${admin}` } });
    expect(response.status, JSON.stringify(response.body)).toBeLessThan(300);
  };
  const levelOf = async () => (await call(url, 'GET', '/v1/cluster')).body.feature_level;
  await vi.waitUntil(async () => (await levelOf()) === 16, { timeout: patienceMs });

  const created = new Set<string>();
  const remove = (path: string) => created.delete(path) && send('DELETE', path);
  let count = 0;
  const doctor = async (...flags: string[]) => (await run(['doctor', '--url', url, '--timeout', '60s', ...flags])).out;
  return {
    cluster,
    levelOf,
    doctor,
    remove,
    removeAll: () => Promise.all([...created].map(remove)),
    /** Returns the path of the instance. It has a host of its own, unless `more` names one. */
    async add(name: string, metadata: object = {}, more: object = {}): Promise<string> {
      const [id, interfaces] = [`${name}-${++count}`, { REST: `http://192.0.2.${count}:80` }];
      await send('POST', 'services', registration(name, id, { interfaces, metadata, ...more }));
      created.add(`services/${name}/${id}`);
      return `services/${name}/${id}`;
    },
    async addToken(name: string, rights: object): Promise<void> {
      await send('POST', 'tokens', { name, ...rights });
      created.add(`tokens/${name}`);
    },
    async findings(flags = ['--token', admin]): Promise<DoctorCheck[]> {
      const all: DoctorCheck[] = JSON.parse(await doctor('--json', ...flags));
      return all.filter(({ check }) => check === 'upgrade');
    },
  };
}

const [production, staging] = [{ environment: 'production' }, { environment: 'staging' }];
const development = { environment: 'development' };
/** No client registers a permanent instance for its own process, so its label holds no caller. */
const permanent = { permanent: true };

const about = (services: string[], words: RegExp) => ({
  result: 'warning',
  services,
  details: expect.stringMatching(words),
});
const clientsFirst = (...services: string[]) =>
  about(services, /Upgrade the gRPC clients and the gateways before the members.* send include_environment/);

describe('at a member of 0.9.0', slow, () => {
  let old: Awaited<ReturnType<typeof startRelease>>;
  beforeAll(async () => {
    old = await startRelease();
    return () => old.cluster.stop();
  }, slow.timeout);
  // A claim of production can outlast a test, so each test has services of its own.
  afterEach(() => old.removeAll());

  test.for([
    ['no labels', {}],
    ['production', production],
    ['staging', staging],
    ['a separate environment', { environment: 'staging-qa' }],
  ] as const)('a cluster with only %s gets no finding, even without a token', async ([title, label]) => {
    const prefix = title.replaceAll(' ', '-');
    await old.add(`${prefix}-db`, label);
    await old.add(`${prefix}-web`, { ...label, dependencies: [`${prefix}-db`, 'unregistered'] });
    await old.add(`${prefix}-job`, label);
    expect(await old.findings([])).toEqual([]);
  });

  test('environments that reach what they need get no finding', async () => {
    await old.add('relay', { manifest_shared: true });
    await old.add('payroll', production);
    await old.add('beta-db', staging, permanent);
    await old.add('beta', { ...staging, dependencies: ['beta-db', 'relay'] });
    await old.add('beta', { environment: 'pr-1-on-staging', dependencies: ['beta-db', 'relay'] });
    await old.addToken('everywhere', { write: ['*'] });
    await old.addToken('both', { write: ['*'], environments: ['staging', 'production'] });
    await old.addToken('narrow', { write: ['beta'], read_services: ['relay', 'payroll'], environments: ['staging'] });
    expect(await old.findings()).toEqual([]);
  });

  test('a service in two standard environments needs the clients upgraded first', async () => {
    await Promise.all([production, staging].map((label) => old.add('billing', label, permanent)));
    await Promise.all([{}, development].map((label) => old.add('geo', label, permanent)));
    await Promise.all([staging, development].map((label) => old.add('lab', label, permanent)));
    await Promise.all([production, { environment: 'staging-qa' }].map((label) => old.add('tax', label, permanent)));
    expect(await old.findings()).toMatchObject([clientsFirst('billing', 'geo', 'lab')]);
  });

  test('an unlabelled instance beside labelled production needs a label', async () => {
    await Promise.all([production, {}].map((label) => old.add('shop', label)));
    expect(await old.findings()).toMatchObject([about(['shop'], /calls of production's clients\. Give each .* label/)]);
  });

  test('a labelled program loses the dependencies that only other environments have', async () => {
    await old.add('db');
    await old.add('ledger', production, permanent);
    await old.add('mock', development, permanent);
    await old.add('unused');
    await old.add('news', { ...staging, dependencies: ['db', 'ledger'] });
    await old.add('news', { environment: 'pr-2-on-staging', dependencies: ['db'] });
    await old.add('portal', { ...production, dependencies: ['db', 'mock'] });
    expect(await old.findings()).toMatchObject([
      about(
        ['db', 'ledger', 'mock'],
        /of news in pr-2-on-staging, news in staging and portal in production\..*manifest_shared: true.*default-environment/,
      ),
    ]);
  });

  test('a program outside production that declares no dependency may lose any service', async () => {
    const jobs = Array.from({ length: 25 }, (_, at) => `job-${10 + at}`);
    await Promise.all(jobs.map((name) => old.add(name)));
    await old.add('quiet', staging);
    expect(await old.findings()).toMatchObject([about(jobs, /reach of quiet in staging\. That matters only/)]);
    expect(await old.doctor()).toMatch(/upgrade +warning +job-10, .*job-29 and 5 more: .*--json/);
  });

  test('a token for one environment loses the others, which only an admin can check', async () => {
    await Promise.all([old.add('maps'), old.add('hr', production), old.add('trial', staging, permanent)]);
    await old.addToken('reader', { write: ['trial'], read_services: ['maps', 'hr'], environments: ['staging'] });
    expect(await old.findings()).toMatchObject([about(['maps'], /of the token reader\..* name their environment/)]);
    await old.addToken('ci', { write: ['*'], environments: ['staging'] });
    expect(await old.findings()).toMatchObject([about(['hr', 'maps'], /of the tokens ci and reader\./)]);
    expect(await old.findings([])).toMatchObject([{ details: expect.stringMatching(/not checked.* admin token/) }]);
  });

  test('a program whose label contradicts its host agent needs the variable', async () => {
    const at = (port: number) => ({ interfaces: { REST: `http://198.51.100.7:${port}` } });
    const dependencies = ['hosted'];
    await old.add('hosted', { ...staging, manifest_node: 'host-7' }, at(80));
    await old.add('agreeing', { ...staging, dependencies }, at(81));
    await old.add('borrowing', { environment: 'pr-3-on-staging', dependencies }, at(82));
    await old.add('elsewhere', production);
    expect(await old.findings()).toEqual([]);
    await old.add('contrary', production, at(83));
    expect(await old.findings()).toMatchObject([about(['contrary'], /host agent.* Set MANIFEST_ENVIRONMENT/)]);
  });

  test('a name that production keeps beside staging needs expect', async () => {
    const left = await old.add('moved', production);
    await old.add('moved', staging);
    await old.remove(left);
    expect(await old.findings()).toMatchObject([
      clientsFirst('moved'),
      about(['moved'], /keeps the name .* "chora-manifest expect NAME 0 --environment production"/),
    ]);
  });

  test('unlabelled production beside staging needs a label, unless an instance has lasted an hour', async () => {
    await Promise.all([old.add('worker'), old.add('worker', staging)]);
    const young = about(['worker'], /none has been listed for an hour.* Give them the label production\.$/);
    expect(await old.findings()).toMatchObject([clientsFirst('worker'), young]);
    vi.setSystemTime(Date.now() + 3_601_000);
    expect(await old.findings().finally(() => vi.useRealTimers())).toMatchObject([clientsFirst('worker')]);
  });
});

test('a default environment shares the unlabelled instances, so nobody loses them', slow, async () => {
  const { cluster, add, findings } = await startRelease({ MANIFEST_DEFAULT_ENVIRONMENT: 'staging' });
  onTestFinished(() => cluster.stop());
  await Promise.all([add('db'), add('shop', { ...staging, dependencies: ['db'] })]);
  expect(await findings()).toEqual([]);
  await add('shop');
  expect(await findings()).toMatchObject([clientsFirst('shop')]);
});

test("a peer region's environments count, and the findings end with the upgrade", slow, async () => {
  const { cluster, add, findings, levelOf } = await startRelease();
  onTestFinished(() => cluster.stop());
  using client = new ManifestClient(cluster.url(0), { timeoutMs: patienceMs });
  const { sources } = client.calls;
  const { lease_id } = await sources.open({ name: 'us', kind: 'manifest', holder_id: 'a'.repeat(16), remote: true });
  const put = [{ name: 'geo', id: 'us-geo', version: '1.0.0', interfaces: { REST: 'http://203.0.113.1' } }];
  expect(await sources.change({ name: 'us', lease_id, in_sync: true, put })).toMatchObject({ refused: [] });
  await add('geo', staging);
  expect(await findings()).toMatchObject([clientsFirst('geo')]);

  await cluster.kill(0, 'SIGTERM');
  cluster.startMember(0);
  await cluster.ready();
  await expect.poll(levelOf, { timeout: patienceMs }).toBeGreaterThan(16);
  await Promise.all([add('shop', production), add('shop'), add('shop', staging)]);
  expect(await findings()).toEqual([]);
});
