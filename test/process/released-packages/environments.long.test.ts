/** During a rolling upgrade, each lookup gives the result that the model names, with clients and agents of both releases. */

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import type * as Grpc from '../../../src/client/grpc/index.ts';
import type * as Rest from '../../../src/client/index.ts';
import { latestLevel } from '../../../src/shared/replicated/feature-levels.ts';
import type { Environment } from '../../../src/shared/replicated/records.ts';
import { askDns } from '../../agent/forward/bench.ts';
import { preview, registrationOf } from '../../boundary/history.ts';
import { type Caller, chosenAmong, ServiceModel } from '../../boundary/model.ts';
import { Cluster, freePorts } from '../../harness/cluster.ts';
import { projectDirectory } from '../../harness/python.ts';
import { latestRelease } from '../../harness/released-programs.ts';
import { call } from '../../harness/rest.ts';
import { queryOf } from '../../server/api/dns/dns-member.ts';
import { numbersIn } from '../../server/api/selector/ways.ts';
import { noInstallation } from '../no-installation.ts';
import { startProgram, temporaryDirectory } from '../programs/program.ts';
import { until } from './load.ts';
import { buildPackage, importFrom, programOf } from './packages.ts';

type Row = readonly [environment: string | undefined, special?: 'shared' | 'crashed'];

const fleet: Readonly<Record<string, readonly Row[]>> = {
  web: [['production'], [undefined], ['staging'], ['development'], [preview]],
  db: [['production']],
  cache: [[undefined]],
  mail: [['production', 'shared'], ['production'], ['development']],
  tool: [['staging'], ['development']],
  billing: [['staging'], ['production', 'crashed']],
  shop: [['staging'], [preview, 'crashed']],
};

interface Lookup {
  readonly form: string;
  readonly caller: Caller;
  readonly place: string;
  /** The lookup is made by a client of the earlier release, with this transport. */
  readonly oldClient?: 'REST' | 'gRPC' | undefined;
  read(service: string): Promise<unknown> | unknown;
}

async function register(url: string, name: string, rows: readonly Row[]): Promise<ServiceModel> {
  const model = new ServiceModel();
  for (const [at, [environment, special]] of rows.entries()) {
    const instance = model.start(environment, special === 'shared');
    const body = { ...registrationOf(name, instance), permanent: true };
    expect(await call(url, 'POST', '/v1/services', body)).toMatchObject({ status: 201 });
    if (special !== 'crashed') continue;
    const crash = await call(url, 'DELETE', `/v1/services/${name}/at-${at + 1}`, { reason: 'exit code 7' });
    expect(crash.status).toBeLessThan(300);
    model.remove(instance, 'lost');
  }
  return model;
}

function withoutClient(url: string, dnsPort: number, who: Omit<Lookup, 'form' | 'read'>): Lookup[] {
  const get = async (path: string) => {
    const { status, body } = await call(url, 'GET', `/v1/${path}`, undefined, { timeoutMs: 60_000 });
    expect([200, 404], JSON.stringify(body)).toContain(status);
    return status === 200 ? body : [];
  };
  const resolve = async (name: string) => {
    const response = await askDns(dnsPort, queryOf(`${name}.service.consul`));
    expect(response.rcode).not.toBe('SERVFAIL');
    return response;
  };
  return [
    { ...who, form: 'REST', read: (name) => get(`services/${name}`) },
    { ...who, form: 'health', read: (name) => get(`health/service/${name}`) },
    { ...who, form: 'DNS', read: resolve },
  ];
}

async function withClient(client: Rest.ManifestClient | Grpc.ManifestClient, who: Omit<Lookup, 'form' | 'read'>) {
  onTestFinished(() => client.close());
  const view = await client.follow().ready();
  return [
    { ...who, form: 'a lookup', read: (name) => client.getInstances(name) },
    { ...who, form: 'a view', read: (name) => view.get(name) },
  ] satisfies Lookup[];
}

async function startAgent(root: string, cluster: Cluster, host: string) {
  const [[http = 0, dns = 0], cwd] = [await freePorts(2), temporaryDirectory()];
  const settings = { node_name: `host-${http}`, advertise_addr: '127.0.0.1', ports: { http, dns } };
  writeFileSync(join(cwd, 'agent.json'), JSON.stringify(settings));
  const env = { ...noInstallation, MANIFEST_URL: cluster.urls.join(), MANIFEST_ENVIRONMENT: host };
  const flags = ['--config-file', 'agent.json', '--data-dir', 'data'];
  startProgram(process.execPath, [programOf(root), 'agent', ...flags], { cwd, env });
  const url = `http://127.0.0.1:${http}`;
  await until('the agent', async () => (await call(url, 'GET', '/v1/services')).status === 200);
  return { url, dns };
}

async function openLookups(old: string, cluster: Cluster, dnsPorts: readonly number[]): Promise<Lookup[]> {
  const lookups = dnsPorts.flatMap((port, i) =>
    withoutClient(cluster.url(i), port, { caller: {}, place: `member ${i}` }),
  );
  const agents = [];
  for (const root of [old, projectDirectory]) {
    const { url, dns } = await startAgent(root, cluster, 'staging');
    const who = { caller: { host: 'staging' }, place: root === old ? 'an old agent' : 'a new agent' };
    agents.push({ url, who });
    lookups.push(...withoutClient(url, dns, who));
  }
  const patient = { discover: false, timeoutMs: 60_000 };
  for (const root of [old, projectDirectory]) {
    const client = root === old ? 'an old client' : 'a new client';
    const rest = await importFrom<typeof Rest>(root, 'client/index.js');
    const grpc = await importFrom<typeof Grpc>(root, 'client/grpc/index.js');
    for (const setting of [undefined, 'production', 'staging', 'development', preview]) {
      const settings = { ...patient, environment: setting as Environment | undefined };
      const at = (place: string, transport: Lookup['oldClient']) => ({
        caller: setting ? { setting } : {},
        place: `${client} ${place}`,
        oldClient: root === old ? transport : undefined,
      });
      for (const url of cluster.urls)
        lookups.push(...(await withClient(new rest.ManifestClient(url, settings), at(`at ${url}`, 'REST'))));
      lookups.push(
        ...(await withClient(new grpc.ManifestClient(cluster.grpcAddresses, settings), at('over gRPC', 'gRPC'))),
      );
    }
    for (const { url, who } of agents) {
      const behind = { caller: who.caller, place: `${client} behind ${who.place}` };
      lookups.push(...(await withClient(new rest.ManifestClient(url, patient), behind)));
    }
  }
  return lookups;
}

/** Returns the results that a lookup may have. @param hasNewMembers whether the upgrade of the members has begun */
function allowedResults({ caller, form, oldClient }: Lookup, model: ServiceModel, hasNewMembers: boolean): string[] {
  const labelled = model.reachedBy({ named: 'production' });
  // A client of 0.9.0 in production uses the instances without a label only if none has one.
  const reached =
    oldClient && caller.setting === 'production' && labelled.length > 0 ? labelled : model.reachedBy(caller);
  // Its gRPC lookup does not say who asks, so outside production it may find nothing at a new member.
  const mayMiss =
    hasNewMembers && oldClient === 'gRPC' && form === 'a lookup' && (caller.setting ?? 'production') !== 'production';
  return [String(chosenAmong(reached, 'all')), ...(mayMiss ? [''] : [])];
}

test('each lookup gives the result of the model while the members are upgraded', { timeout: 600_000 }, async () => {
  const old = await buildPackage(latestRelease);
  const cluster = await Cluster.start({ manual: true });
  onTestFinished(() => cluster.stop());
  const dnsPorts = await freePorts(cluster.members.length);
  const start = (i: number, program?: string) =>
    cluster.startMember(i, { MANIFEST_DNS_PORT: String(dnsPorts[i]) }, program);
  for (const i of dnsPorts.keys()) start(i, programOf(old));
  await cluster.ready();
  const models = new Map<string, ServiceModel>();
  for (const [name, rows] of Object.entries(fleet)) models.set(name, await register(cluster.url(0), name, rows));
  await cluster.sameState();
  const lookups = await openLookups(old, cluster, dnsPorts);

  async function findWrongResults(hasNewMembers = true): Promise<string[]> {
    const wrong = [];
    for (const lookup of lookups) {
      const { place, form, caller } = lookup;
      for (const [name, model] of models) {
        const allowed = allowedResults(lookup, model, hasNewMembers);
        const found = String(numbersIn(await lookup.read(name)));
        if (!allowed.includes(found))
          wrong.push(`${place}, ${form} of ${name} in ${caller.setting}: [${found}], not [${allowed[0]}]`);
      }
    }
    return wrong;
  }

  expect(await findWrongResults(false), 'with old members').toEqual([]);
  for (const i of dnsPorts.keys()) {
    expect(await cluster.kill(i, 'SIGTERM')).toBe(0);
    start(i);
    await cluster.ready();
    await until('all lookups to work', () => findWrongResults().then(() => true));
    expect(await findWrongResults(), `with ${i + 1} new members`).toEqual([]);
  }
  await until('the latest level', async () => (await cluster.status(0)).feature_level === latestLevel);
  expect(await findWrongResults(), 'at the latest level').toEqual([]);
});
