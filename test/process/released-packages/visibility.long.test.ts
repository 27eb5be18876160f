/** Release 0.6.0 knows neither further environments nor limited readers. */

import { Resolver } from 'node:dns/promises';
import { writeFileSync } from 'node:fs';
import http2 from 'node:http2';
import { join } from 'node:path';
import { Agent } from 'undici';
import { expect, onTestFinished, test } from 'vitest';
import type * as Client from '../../../src/client/index.ts';
import { adminTokenOf } from '../../../src/server/api/access/secrets.ts';
import { Cluster, clusterSecret, freePorts } from '../../harness/cluster.ts';
import { runPython } from '../../harness/python.ts';
import { callAsAdmin } from '../../harness/released-level-9.ts';
import { call, registration } from '../../harness/rest.ts';
import { waitFor } from '../../harness/wait-for.ts';
import { destroySession } from '../../server/http2/destroy-session.ts';
import { SimulatedRandom } from '../../simulation/random.ts';
import { bearer } from '../../visibility/channels.ts';
import { comparable, differenceOf } from '../../visibility/comparable.ts';
import { History, visiblePartOf } from '../../visibility/history.ts';
import { routes } from '../../visibility/routes.ts';
import { openWriter } from '../../visibility/site.ts';
import { randomTopic } from '../../visibility/topics.ts';
import { nameOf, partToCompare } from '../../visibility/trial.ts';
import { lookups, plainViewer } from '../../visibility/viewers.ts';
import { startProgram } from '../programs/program.ts';
import { startGateway } from './gateway.ts';
import { buildPackage, builds, commandOf, importFrom, programOf } from './packages.ts';

const release = builds['level 13'];

async function startMember(program?: string): Promise<Cluster> {
  const env = { MANIFEST_UNHEALTHY_AFTER: '600', MANIFEST_REMOVE_AFTER: '1200' };
  const cluster = await Cluster.start({ nodes: 1, program, env });
  onTestFinished(() => cluster.stop());
  return cluster;
}

async function createToken(cluster: Cluster, rights: object): Promise<string> {
  const create = () => callAsAdmin(cluster.url(0), 'POST', 'tokens', { name: 'viewer', ...rights });
  return (await waitFor(create, { timeoutMs: 60_000, what: 'a token' })).token;
}

const addresses = { none: 1, production: 2, staging: 3, 'staging-qa': 4, 'pr-1-on-staging': 5 };

/** The id of each instance is its environment. */
function add(cluster: Cluster, name: string, id: keyof typeof addresses) {
  const interfaces = { REST: `http://127.0.1.${addresses[id]}:80` };
  const metadata = id === 'none' ? {} : { environment: id };
  return callAsAdmin(
    cluster.url(0),
    'POST',
    'services',
    registration(name, id, { interfaces, metadata, permanent: true }),
  );
}

const python = `from chora_manifest_client import CachedRegistry, ManifestClient
client = ManifestClient()
for records in client.get_instances("web"), CachedRegistry(client).get_instances("web"):
    print(*sorted(record["id"] for record in records))`;

/** Starts each kind of released caller. @returns a function that says which instances each of them finds */
async function startCallers(cluster: Cluster, token: string) {
  const old = await buildPackage(release);
  const env = { MANIFEST_URL: cluster.url(0), MANIFEST_AUTH_TOKEN: token };
  const [http, dns] = await freePorts(2);
  writeFileSync(
    join(cluster.directory, 'agent.json'),
    JSON.stringify({ node_name: 'db-1', advertise_addr: '127.0.0.7', ports: { http, dns } }),
  );
  const flags = ['agent', '--config-file', 'agent.json', '--data-dir', 'agent'];
  startProgram(process.execPath, [programOf(old), ...flags], { cwd: cluster.directory, env });
  const resolver = new Resolver();
  resolver.setServers([`127.0.0.1:${dns}`]);
  const [agent, gateway] = [`http://127.0.0.1:${http}`, await startGateway(old, cluster.grpcAddresses)];
  const read = async (url: string, path: string) =>
    (await call(url, 'GET', `/v1/${path}`, undefined, { headers: bearer(token) })).body;
  const clients = await Promise.all(
    Object.entries({ 'client/index.js': cluster.urls, 'client/grpc/index.js': cluster.grpcAddresses }).map(
      async ([entry, urls]) => {
        const client = new (await importFrom<typeof Client>(old, entry)).ManifestClient(urls, { authToken: token });
        onTestFinished(() => client.close());
        return { client, view: await client.follow({}).ready() };
      },
    ),
  );

  const idsOf = (records: readonly { name: string; id: string }[]) =>
    records
      .filter(({ name }) => !name.startsWith('manifest'))
      .map(({ name, id }) => (name === 'web' ? id : `${name}/${id}`));
  const idAt = (address: string) => Object.keys(addresses)[Number(address.split('.')[3]) - 1];
  return async () => {
    const printed = await runPython(['-c', python], { ...env, PYTHONPATH: join(old, 'clients/python/src') });
    const found = [
      ...printed
        .trim()
        .split('\n')
        .map((line) => line.split(' ')),
      idsOf(JSON.parse(await commandOf(old, ['list', '-o', 'json'], env))),
      idsOf(await read(gateway, 'services')),
      idsOf(await read(gateway, 'services/web/instances')),
      (await read(agent, 'health/service/web')).map(({ Service }: { Service: { Address: string } }) =>
        idAt(Service.Address),
      ),
      (await resolver.resolve4('web.service.consul')).map(idAt),
    ];
    for (const { client, view } of clients) {
      found.push(idsOf(await client.getInstances('web')), idsOf(await client.list({})));
      found.push(idsOf(['web', 'payroll'].flatMap((name) => view.get(name))));
    }
    return [...new Set(found.map((ids) => ids.toSorted().join(' ')))];
  };
}

test('the released clients, command line, gateway and host agent find no instance of a further environment', async () => {
  const cluster = await startMember();
  const token = await createToken(cluster, { write: ['manifest-agent'] });
  for (const id of ['production', 'staging', 'staging-qa'] as const) await add(cluster, 'web', id);
  const found = await startCallers(cluster, token);
  await expect.poll(found).toEqual(['production staging']);

  await add(cluster, 'web', 'pr-1-on-staging');
  await add(cluster, 'payroll', 'staging-qa');
  await add(cluster, 'web', 'none');
  await expect.poll(found).toEqual(['none production staging']);
});

test('the released clients, command line, gateway and host agent find only what their limited token may read', async () => {
  const cluster = await startMember();
  const token = await createToken(cluster, { read_services: ['web'], environments: ['staging'] });
  for (const id of ['production', 'staging', 'pr-1-on-staging'] as const) await add(cluster, 'web', id);
  const found = await startCallers(cluster, token);
  await expect.poll(found).toEqual(['staging']);

  await add(cluster, 'payroll', 'staging');
  await add(cluster, 'web', 'none');
  await expect.poll(found).toEqual(['none staging']);
});

test('the released gateway refuses a further environment, instead of dropping it', async () => {
  const cluster = await startMember();
  const gateway = await startGateway(await buildPackage(release), cluster.grpcAddresses);
  const instance = registration('web', 'a', { metadata: { environment: 'staging-qa' } });
  expect((await call(gateway, 'POST', '/v1/services', instance)).status).toBe(400);
  for (const filter of ['environment', 'include_environment'])
    expect((await call(gateway, 'GET', `/v1/services?${filter}=staging-qa`)).status, filter).toBe(400);
});

/** Later releases have added these fields, or have given them the form that Consul sends. */
const laterFields = [
  ...['load_balancing_weight', 'policy', 'not_checked'],
  ...['Proxy', 'ServiceProxy', 'KnownLeader', 'ConsistencyLevel'],
];

/** This reviver removes the later fields, and the empty fields of a check's definition, which the release does not send. */
function withoutLaterFields(key: string, value: unknown): unknown {
  if (laterFields.includes(key)) return undefined;
  if (key !== 'Definition') return value;
  return Object.fromEntries(Object.entries(Object(value)).filter(([, field]) => field && field !== '0s'));
}

async function startSite(program?: string) {
  const cluster = await startMember(program);
  const token = await createToken(cluster, {});
  const [dispatcher, session] = [new Agent(), http2.connect(`http://${cluster.grpcAddresses[0]}`)];
  onTestFinished(async () => void (await Promise.all([dispatcher.destroy(), destroySession(session)])));
  const member = { url: cluster.url(0), dispatcher, grpc: session, xds: session };
  const own = [cluster.members[0]?.rest, cluster.members[0]?.grpc, (await cluster.status(0)).members[0]?.version];
  const ofMember = new RegExp(`\\b(${own.join('|').replaceAll('.', '\\.')})\\b`, 'g');
  // Each member lists itself with its own ports and version.
  const hide = (value: unknown) => JSON.parse(JSON.stringify(value).replace(ofMember, '0'), withoutLaterFields);
  return { member, token, hide, write: await openWriter(member, adminTokenOf(clusterSecret)) };
}

test('a token without a limit gets the same lookups as from the release, and the same status for every other read', async () => {
  const sites = await Promise.all([startSite(), startSite(programOf(await buildPackage(release)))]);
  const random = new SimulatedRandom('release');
  const history = new History(random);
  for (const step of [...history.beginning(), ...history.changes(60)]) {
    // The two members would not expire an instance at the same moment.
    const request = step.life.kind === 'mortal' ? null : visiblePartOf(plainViewer, step);
    if (request) await Promise.all(sites.map(({ write }) => write(request)));
  }
  for (const route of routes.filter(({ operation }) => operation.right === 'read')) {
    const isLookup = lookups.includes(nameOf(route));
    for (let count = 0; count < (isLookup ? 10 : 2); count++) {
      const probe = route.probe(randomTopic(random, plainViewer, history.lives));
      const ask = async ({ member, token, hide }: (typeof sites)[number]) => {
        const answer = await probe.send(member, token);
        return isLookup ? comparable(hide(partToCompare(route, answer))) : answer.status;
      };
      // The members notice the silence of a hosted instance at slightly different moments.
      await expect
        .poll(async () => differenceOf(await ask(sites[0]), await ask(sites[1])), {
          message: `${route.title}, ${probe.text}`,
        })
        .toBeNull();
    }
  }
});
