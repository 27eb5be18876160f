/** `doctor` of this build tells a real member of 0.8.0 what the upgrade changes for its callers. */

import { expect, onTestFinished, test, vi } from 'vitest';
import { bundle } from '../../../scripts/bundle.ts';
import type { DoctorCheck } from '../../../src/cli/cluster/checks.ts';
import { ManifestClient } from '../../../src/client/index.ts';
import { timeLimit } from '../../background/time-limit.ts';
import { run } from '../../cli/command-line.ts';
import { Cluster, patientRequests } from '../../harness/cluster.ts';
import { buildRelease, latestRelease } from '../../harness/released-programs.ts';
import { call, registration } from '../../harness/rest.ts';
import { patienceMs } from '../../harness/wait-for.ts';

const slow = { timeout: timeLimit(200_000) };
const ttl = { heartbeat_interval: 600, unhealthy_after: 1_800, remove_after: 3_600 };

async function startRelease(env: Readonly<Record<string, string>> = {}) {
  const program = await buildRelease(latestRelease, bundle);
  const cluster = await Cluster.start({ nodes: 1, env: { ...patientRequests, ...env }, manual: true });
  onTestFinished(() => cluster.stop());
  cluster.startMember(0, {}, program);
  await cluster.ready();
  const url = cluster.url(0);
  const levelOf = async () => (await call(url, 'GET', '/v1/cluster')).body.feature_level;
  await expect.poll(levelOf, { timeout: patienceMs }).toBe(15);
  let count = 0;
  /** Each instance has a host of its own, unless `more` names one. */
  const add = async (name: string, metadata: object = {}, more: object = {}) => {
    const interfaces = { REST: `http://192.0.2.${++count}:80` };
    const body = registration(name, `${name}-${count}`, { ttl, interfaces, metadata, ...more });
    expect((await call(url, 'POST', '/v1/services', body)).status).toBe(201);
  };
  const doctor = async (...flags: string[]) => (await run(['doctor', '--url', url, '--timeout', '60s', ...flags])).out;
  const findings = async () =>
    (JSON.parse(await doctor('--json')) as DoctorCheck[]).filter(({ check }) => check === 'upgrade');
  return { cluster, add, doctor, findings, levelOf };
}

const [production, staging] = [{ environment: 'production' }, { environment: 'staging' }];
const about = (services: string[], words: RegExp) => ({
  result: 'warning',
  services,
  details: expect.stringMatching(words),
});

test(
  'doctor lists each service whose callers get other instances, with its step, until the upgrade',
  slow,
  async () => {
    const { cluster, add, doctor, findings, levelOf } = await startRelease();
    for (const name of ['db', 'cache', 'billing']) await add(name);
    expect(await findings()).toEqual([]);
    vi.stubEnv('MANIFEST_ENVIRONMENT', 'staging');
    const inStaging = await findings().finally(() => vi.unstubAllEnvs());
    expect(inStaging[0]).toMatchObject(about(['billing', 'cache', 'db'], /may use .* default-environment instead\.$/));
    for (const name of ['shop', 'ledger']) await add(name, production);
    expect(await findings()).toEqual([]);

    const onStagingHost = { interfaces: { REST: 'http://198.51.100.7:80' } };
    await add('billing', staging);
    await add('shop', { ...staging, dependencies: ['db', 'mail', 'billing'] }, onStagingHost);
    await add('lab', staging);
    await add('lab', { environment: 'development' });
    await add('mail', { manifest_shared: true });
    await add('cron', { manifest_shared: true }, { ...onStagingHost, candidate: true });
    await add('geo', { manifest_shared: true, tags: ['staging'] });
    await add('web', { ...production, dependencies: ['geo'] });
    await add('web', { environment: 'pr-1-on-staging', dependencies: ['db', 'ledger'] });
    await add('news', { ...staging, dependencies: ['ledger', 'lab', 'unregistered'] });
    expect(await findings()).toMatchObject([
      about(['cron'], /^cron: A candidate .* suggest staging.* stop the old candidates first\.$/),
      about(
        ['billing', 'shop'],
        /a caller without an environment gets only production.* MANIFEST_ENVIRONMENT .* first share .*=all/,
      ),
      about(['billing', 'cache'], /outside production may use .*manifest_shared: true/),
      about(['geo'], /Production depends on .* register it in production, and share it\.$/),
      about(['db'], /Services in pr-1-on-staging and staging depend on .*manifest_shared: true/),
      about(['ledger'], /Services in staging depend on .* missing .*manifest_shared: true.* remove the dependency\.$/),
    ]);

    const many = Array.from({ length: 30 }, (_, at) => `job-${10 + at}`);
    await Promise.all(many.map((name) => add(name)));
    expect(await doctor()).toMatch(/upgrade +warning +billing, cache, job-10, .*job-27 and 12 more: .*--json/);
    expect((await findings())[2]?.services).toEqual(['billing', 'cache', ...many]);

    await cluster.kill(0, 'SIGTERM');
    cluster.startMember(0);
    await cluster.ready();
    await expect.poll(levelOf, { timeout: patienceMs }).toBeGreaterThan(15);
    expect(await findings()).toEqual([]);
  },
);

test('doctor considers the default environment, and says so while it cannot tell its value', slow, async () => {
  const { add, findings } = await startRelease({ MANIFEST_DEFAULT_ENVIRONMENT: 'staging' });
  await add('shop', { ...staging, dependencies: ['db'] });
  expect(await findings()).toEqual([]);
  await add('db');
  expect(await findings()).toMatchObject([
    about(['db'], /Services in staging depend on/),
    { details: expect.stringContaining('assume that it is not set, and differ if it is staging.') },
  ]);
  // Consul's API now omits an instance, which shows the default. That default shares `db`.
  await add('shop', production);
  expect(await findings()).toMatchObject([about(['shop'], /a client without an environment gets only production/)]);
});

test('doctor names the services whose production runs in another region than their staging', slow, async () => {
  const { cluster, add, findings } = await startRelease();
  using client = new ManifestClient(cluster.url(0), { timeoutMs: patienceMs });
  const { sources } = client.calls;
  const { lease_id } = await sources.open({ name: 'us', kind: 'manifest', holder_id: 'a'.repeat(16), remote: true });
  const copy = async (name: string, metadata: object) => {
    const put = [{ name, id: `us-${name}`, version: '1.0.0', interfaces: { REST: 'http://203.0.113.1' }, metadata }];
    expect(await sources.change({ name: 'us', lease_id, in_sync: true, put })).toMatchObject({ refused: [] });
  };
  await Promise.all([add('lab', staging), copy('lab', staging), copy('mail', production)]);
  expect(await findings()).toEqual([]);

  const acrossRegions = /another region's production\. Set MANIFEST_ENVIRONMENT/;
  await Promise.all([add('billing', staging), copy('billing', production), add('geo', staging), copy('geo', {})]);
  expect(await findings()).toMatchObject([about(['billing', 'geo'], acrossRegions)]);
  await Promise.all([add('shop', production), copy('shop', staging)]);
  expect(await findings()).toMatchObject([about(['billing', 'geo', 'shop'], acrossRegions)]);
});
