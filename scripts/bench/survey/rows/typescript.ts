import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { ManifestClient } from '../../../../src/client/manifest-client.ts';
import { ownCpuMs } from '../../process-usage.ts';
import {
  after,
  counting,
  type Expected,
  fillJson,
  including,
  only,
  type Round,
  type Row,
  type TableOf,
  undone,
} from '../row.ts';
import type { Target } from '../target.ts';
import { registerExternal } from './consul.ts';
import * as rest from './rest.ts';

async function open(target: Target, entry: string, address: string): Promise<ManifestClient> {
  const built = await import(pathToFileURL(join(target.checkout, 'dist/client', entry)).href);
  const client: ManifestClient = new built.ManifestClient(address, { timeoutMs: 60_000 });
  target.atEnd(() => client.close());
  return client;
}

const overGrpc = (target: Target) => open(target, 'grpc/index.js', target.otherAddress);
const overRest = (target: Target) => open(target, 'index.js', target.url);

type Use = (client: ManifestClient, round: Round) => Promise<unknown>;

/** The client runs in the survey's own process, which does nothing else meanwhile. */
function calling(kind: Row['kind'], start = overGrpc) {
  return (use: Use, expected: Expected): Row => ({
    kind,
    expected,
    async send(round) {
      const client = await round.target.once(start);
      const beforeMs = ownCpuMs();
      const result = await use(client, round);
      const ownMs = ownCpuMs() - beforeMs;
      return { text: String(JSON.stringify(result)), ownMs };
    },
  });
}

const [read, write, view] = [calling('read'), calling('write'), calling('read', overRest)];

async function collect<T>(items: AsyncIterable<T>, isLast = (_item: T) => false): Promise<T[]> {
  const all: T[] = [];
  for await (const item of items) if (all.push(item) && isLast(item)) break;
  return all;
}

/** The keys are the methods of `ManifestClient`. */
export const typescriptRows: TableOf = (fleet) => {
  const { chosen, ofService, production, failingService, inProduction } = fleet;
  const { service } = chosen;
  const [ids, one, all] = [only('id', ofService), counting('id', 1), including('id', production)];
  const { withSpare, claimLock } = rest;
  const spare = { name: 'native', id: 'native-1' };
  const filter = { services: [service], ...inProduction };
  const follow = (wanted: object) => async (client: ManifestClient) => {
    const copy = await client.follow(wanted).ready();
    const found = copy.all();
    copy.close();
    return found;
  };
  return {
    getService: read((client) => client.getService(service), one),
    getInstances: read((client) => client.getInstances(service, inProduction), ids),
    list: read((client) => client.list(), all),
    'list, over REST': view((client) => client.list(), all),
    instances: read((client) => collect(client.instances(filter)), ids),
    catalog: read((client) => client.catalog(), only('service', production)),
    history: read((client) => client.history({ limit: 10 }), /"changing"/),
    why: read((client) => client.why(failingService), including('id', fleet.critical.slice(0, 1))),
    search: read((client) => client.search(service), including('service', [service])),
    dependencies: read((client) => client.dependencies(), only('service', production)),
    overview: read((client) => client.overview(), including('service', [failingService])),
    watch: read((client) => collect(client.watch({ ...filter, initial: true }), ({ type }) => type === 'synced'), ids),
    follow: read(follow(filter), ids),
    'follow, all': read(follow({}), all),
    resolve: read((client) => client.resolve([service]), one),
    waitFor: read((client) => client.waitFor([service]), one),
    locks: after(
      claimLock,
      read((client) => client.locks(), /"survey"/),
    ),
    register: write((client, round) => client.register(fillJson(rest.spare, round)), /"lease_id"/),
    registerQuietly: 'It is `register` without the warnings.',
    keepRegistered: write(
      async (client, round) => (await client.keepRegistered(fillJson(rest.spare, round))).stop(),
      /"deregistered"/,
    ),
    serve: 'It is `keepRegistered` around a server of the program.',
    update: withSpare(write((client) => client.update({ ...spare, version: '2.0.0' }), /"2\.0\.0"/)),
    heartbeat: withSpare(write((client) => client.heartbeat(spare), /"up"/)),
    deregister: withSpare(write((client) => client.deregister(spare), /deregistered/)),
    expect: withSpare(write((client) => client.expect({ name: 'native', count: 1 }), /"count":1/)),
    setMaintenance: withSpare(
      undone(
        write((client) => client.setMaintenance({ ...spare, draining: true }), /"draining":true/),
        rest.undrainSpare,
      ),
    ),
    setNodeMaintenance: after(
      registerExternal,
      undone(
        write((client) => client.setNodeMaintenance({ node: 'spare', draining: true }), /"draining":true/),
        rest.undrainNode,
      ),
    ),
    withLock: write((client) => client.withLock('job', () => 'done'), /done/),
    acquireLock: write(async (client) => (await client.acquireLock('job')).release(), /true/),
    revokeLock: after(
      claimLock,
      write((client) => client.revokeLock('job'), /"survey"/),
    ),
    close: 'It sends no request.',
  };
};

/** The keys are those of `Views`, and the arguments are those of the pages. The feed repeats these reads after changes. */
export const uiRows: TableOf = (fleet) => {
  const { chosen, ofService, production, failingService, inProduction } = fleet;
  const { service, node } = chosen;
  const metadata = { manifest_node: node };
  return {
    status: view(({ calls }) => calls.status(), /"leader":"node-1"/),
    figures: view(({ calls }) => calls.figures(), /"node-1"/),
    overview: view(({ calls }) => calls.overview(), including('service', [failingService])),
    'overview, of an environment': view(
      ({ calls }) => calls.overview({ environment: 'production' }),
      including('service', [failingService]),
    ),
    catalog: view(({ calls }) => calls.catalog({ limit: 20 }), including('service', production.slice(0, 100))),
    'catalog, of a service': view(
      ({ calls }) => calls.catalog({ services: [service] }),
      including('service', [service]),
    ),
    'list, unreported': view(({ calls }) => calls.list({ status: 'unknown', limit: 100 }), /"instances":\[\]/),
    ...(fleet.hasNodes && {
      'list, nodes': view(({ calls }) => calls.list({ services: ['manifest-agent'], limit: 50 }), /host-\d+/),
      'list, of a node': view(({ calls }) => calls.list({ metadata, limit: 1_000 }), only('id', fleet.sharing('node'))),
      'history, of a node': view(({ calls }) => calls.history({ metadata, grouped: true }), /"changes":\[/),
    }),
    history: view(({ calls }) => calls.history({ grouped: true }), /"changing"/),
    'history, of a service': view(({ calls }) => calls.history({ services: [service], grouped: true }), /"changes":\[/),
    search: view(({ calls }) => calls.search({ text: 'serv', limit: 10 }), /service-\d+/),
    getInstances: view(({ calls }) => calls.getInstances(service, inProduction), only('id', ofService)),
    capabilities: rest.withTool(
      view(({ calls }) => calls.capabilities({ task: 'send an invoice', limit: 5 }), /"invoices-1"/),
    ),
    why: view(({ calls }) => calls.why({ service }), including('service', [service])),
    locks: after(
      rest.claimLock,
      view(({ calls }) => calls.locks.list({}), /"survey"/),
    ),
    sources: after(
      rest.openSource,
      view(({ calls }) => calls.sources.list(), /"spare"/),
    ),
    watchersAtMembers: view(({ calls }) => calls.watchersAtMembers(service), /"members":1/),
    dependencies: view(({ calls }) => calls.dependencies(), only('service', production)),
  };
};
