/** Follows each sample through every place that must keep its fields. The titles name the files that can lose a field. */

import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pino } from 'pino';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { changedFields } from '../../src/cli/apply/changed-fields.ts';
import { validRegistration } from '../../src/cli/options/valid-registration.ts';
import { ManifestClient as GrpcClient } from '../../src/client/grpc/index.ts';
import { ManifestClient as RestClient } from '../../src/client/index.ts';
import { restoreBackup, saveBackup } from '../../src/member/backup/backup-files.ts';
import { createGrpcServer } from '../../src/server/api/grpc/server.ts';
import { PrometheusMetrics } from '../../src/server/api/metrics/metrics.ts';
import { createRestServer } from '../../src/server/api/rest/server.ts';
import { GatewayCalls } from '../../src/server/gateway/gateway-calls.ts';
import { messageOf } from '../../src/shared/grpc-messages/protocol.ts';
import { defaultTtlPolicy } from '../../src/shared/model/lease-times.ts';
import { parseRegistration } from '../../src/shared/model/validation/instance-requests.ts';
import type { InstanceRecord, RegistrationBody } from '../../src/shared/replicated/records.ts';
import { written } from '../../src/shared/replicated/stored/logged-registration.ts';
import { toRecord } from '../../src/state/registry/catalog/views.ts';
import { run } from '../cli/command-line.ts';
import { MachineDriver, throughSnapshot } from '../harness/machine-driver.ts';
import { MemoryCluster } from '../member/memory-cluster.ts';
import { send } from '../server/api/http.ts';
import { optionalSamples, plainSample, sample, samples, sentPartOf, shownOf, updateSample } from './samples.ts';

const parsed = (body: RegistrationBody) => parseRegistration(body, defaultTtlPolicy, () => 'unused');

function machineWith(body: RegistrationBody) {
  const machine = new MachineDriver();
  machine.apply({ type: 'register', registration: parsed(body), validateDependencies: false });
  return machine.state;
}

function recordOf(body: RegistrationBody): InstanceRecord {
  const [record] = [...machineWith(body).catalog.all()].map(toRecord);
  if (!record) throw new Error('The sample was not registered.');
  return record;
}

describe.each(samples)('a registration with %s', (_, body) => {
  test('is validated and stored whole (src/shared/replicated/stored/logged-registration.ts, src/shared/replicated/checks/check-schemas.ts)', () => {
    expect(JSON.parse(written(parsed(body)))).toEqual(body);
  });

  test('comes back from the log and from a snapshot (src/shared/replicated/stored/logged-registration.ts)', () => {
    const state = machineWith(body);
    for (const each of [state, throughSnapshot(state)]) {
      expect([...each.catalog.all()].map(({ registration }) => JSON.parse(written(registration)))).toEqual([body]);
      expect([...each.catalog.all()]).toMatchObject([{ registration: body }]);
    }
  });

  test('is in its record (src/state/registry/catalog/views.ts)', () => {
    expect(sentPartOf(recordOf(body))).toEqual(shownOf(body));
  });

  test.each(['RegisterRequest', 'Instance'])('fits the message %s (proto/manifest/v1/registry.proto)', (name) => {
    const codec = messageOf<object>(`manifest.v1.${name}`);
    expect(sentPartOf(codec.deserialize(codec.serialize(body)))).toEqual(body);
  });
});

test('the stored text has its fields in the order of the released logs', () => {
  const order =
    'name id version interfaces checks permanent candidate confirms_handover origin compat source datacenter distance reported metadata ttl';
  const registration = Object.fromEntries(
    order
      .split(' ')
      .map((field) => [field, true])
      .reverse(),
  );
  expect(Object.keys(JSON.parse(written(registration))).join(' ')).toBe(order);
});

// `apply` rejects `confirms_handover`, because its instances send no heartbeats.
test.each(optionalSamples.filter(([field]) => field !== 'confirms_handover'))(
  'apply notices when %s is added or removed (src/cli/apply/changed-fields.ts)',
  (field, body) => {
    // `apply` makes every instance permanent.
    const entry = { ...body, permanent: true };
    const changedIn = (listed: RegistrationBody) =>
      changedFields({ body: entry, complete: validRegistration(entry) }, recordOf(listed));
    expect(changedIn(entry)).toEqual([]);
    expect(changedIn({ ...entry, [field]: undefined })).toEqual([field]);
    if (field === 'permanent') return;
    const without = { ...entry, [field]: undefined };
    expect(changedFields({ body: without, complete: validRegistration(without) }, recordOf(entry))).toEqual([field]);
  },
);

describe('in a cluster', () => {
  const cluster = new MemoryCluster();
  // The probes never end, so that only the tests change an instance.
  cluster.probes = { vet: async () => 'allowed', probe: () => new Promise(() => {}), avoid() {}, close() {} };
  const closers: (() => unknown)[] = [];
  const clients = new Map<string, RestClient | GrpcClient>();
  const urls = new Map<string, string>();
  let registrations = 0;

  beforeAll(async () => {
    await cluster.start();
    // A follower forwards each command, so the leader validates it as well.
    const member = cluster.member((await cluster.leader()) === 'a' ? 'b' : 'a');
    const common = { authToken: null, passTokenOn: false, logger: pino({ level: 'silent' }) };
    const ofMember = { ...common, registry: member.registry, cluster: member.cluster };
    const grpc = createGrpcServer({ ...ofMember, metrics: new PrometheusMetrics() });
    const grpcAddress = `127.0.0.1:${await grpc.listen({ host: '127.0.0.1', port: 0 })}`;
    const calls = new GatewayCalls([grpcAddress], { timeoutMs: 5_000, discover: false });
    const ofGateway = { ...common, registry: calls, cluster: calls };
    for (const [name, options] of [
      ['REST', ofMember],
      ['the gateway', ofGateway],
    ] as const) {
      const rest = createRestServer({ ...options, metrics: new PrometheusMetrics() });
      await rest.listen({ host: '127.0.0.1', port: 0 });
      const url = `http://127.0.0.1:${(rest.server.address() as AddressInfo).port}`;
      urls.set(name, url);
      clients.set(name, new RestClient(url, { discover: false }));
      closers.push(() => rest.close());
    }
    clients.set('gRPC', new GrpcClient(grpcAddress, { discover: false }));
    closers.push(
      () => calls.close(),
      () => grpc.close(0),
      () => cluster.stop(),
    );
  });

  afterAll(async () => {
    for (const client of clients.values()) client.close();
    for (const close of closers) await close();
  });

  /** Gives the sample a service of its own. */
  const renamed = (body: RegistrationBody) => ({ ...body, name: `service-${++registrations}`, id: sample.id });

  describe.each([
    ['REST', 'src/server/api/record-json.ts'],
    ['gRPC', 'src/server/api/grpc/record-bytes.ts'],
    ['the gateway', 'the files of REST and gRPC'],
  ])('over %s (%s)', (api) => {
    const client = () => clients.get(api) as RestClient;

    test.each(samples)('a registration with %s is read, watched and updated whole', async (_, given) => {
      const body = renamed(given);
      const { name, id } = body;
      await client().register(body);
      expect(sentPartOf(await client().getService(name))).toEqual(shownOf(body));
      expect((await client().getInstances(name)).map(sentPartOf)).toEqual([shownOf(body)]);
      expect((await client().list({ services: [name] })).map(sentPartOf)).toEqual([shownOf(body)]);

      const watch = client().watch({ services: [name], initial: true });
      onTestFinished(async () => void (await watch.return()));
      const next = async () => Object((await watch.next()).value).record;
      expect(sentPartOf(await next())).toEqual(shownOf(body));
      await next();

      // An update keeps the fields that it does not name.
      const version = '1.2.4';
      expect(sentPartOf(await client().update({ name, id, version }))).toEqual(shownOf(body, { version }));
      expect((await next()).changed).toEqual(['version']);

      const expected = shownOf(body, updateSample);
      expect(sentPartOf(await client().update({ name, id, ...updateSample }))).toEqual(expected);
      const updated = await next();
      expect(sentPartOf(updated)).toEqual(expected);
      expect(updated.changed.toSorted()).toEqual(Object.keys(updateSample).sort());

      // A record that was read can be sent back, as an update and as a registration.
      const record = await client().getService(name);
      expect(sentPartOf(await client().update(record))).toEqual(expected);
      await client().register(record);
      expect(sentPartOf(await client().getService(name))).toEqual(expected);
    });

    test.each(optionalSamples)('the history reports that %s was added and removed', async (field, given) => {
      const body = renamed(given);
      const without = { ...plainSample, name: body.name };
      for (const each of [without, body, without]) await client().register(each);
      const { changes } = await client().history({ services: [body.name] });
      // The election of a candidate is a change of its own, which no client has requested.
      const [removal, addition] = changes.filter(({ actor }) => actor !== null);
      expect(sentPartOf(addition?.record)).toEqual(shownOf(body));
      expect(sentPartOf(removal?.record)).toEqual(without);
      for (const change of [addition, removal]) expect(change?.record.changed).toContain(field);
      expect(removal?.before).toHaveProperty(field);
    });
  });

  test.each(['REST', 'the gateway'])('fields= selects each field over %s', async (api) => {
    const body = renamed(sample);
    await clients.get(api)?.register(body);
    for (const [field, value] of Object.entries(shownOf(body))) {
      const response = await send(urls.get(api) ?? '', {
        path: `/v1/services/${body.name}/${body.id}?fields=${field}`,
      });
      expect(sentPartOf(response.body)).toEqual({ name: body.name, id: body.id, [field]: value });
    }
  });

  test.each(['register', 'apply'])('the command %s sends every field of a file', async (command) => {
    const body = renamed(sample);
    const args = command === 'register' ? ['register', '--file', '-'] : ['apply', '-'];
    const environment = { MANIFEST_URL: urls.get('REST') ?? '' };
    const { code, err } = await run(args, { environment, input: JSON.stringify(body) });
    expect(code, err).toBe(0);
    expect(sentPartOf(await clients.get('REST')?.getService(body.name))).toEqual(shownOf(body));
  });

  test('a cluster that is restored from a backup has every field', async () => {
    const directory = mkdtempSync(join(tmpdir(), 'manifest-fields-'));
    onTestFinished(() => rmSync(directory, { recursive: true }));
    const bodies = samples.map(([, body]) => renamed(body));
    for (const body of bodies) await clients.get('REST')?.register(body);
    const [file, data] = [join(directory, 'backup'), join(directory, 'data')];
    await saveBackup(file, await cluster.member('a').backUp());
    await restoreBackup(file, data, Date.now());

    const restored = new MemoryCluster();
    onTestFinished(() => restored.stop());
    const paths = readdirSync(join(data, 'snapshots')).map((name) => `snapshots/${name}`);
    restored.disks.get('a')?.replaceBy(new Map(paths.map((path) => [path, readFileSync(join(data, path))])));
    await restored.start();
    for (const body of bodies) {
      const { value } = await restored.member('b').registry.list({ services: [body.name] });
      expect(value.instances.map(sentPartOf)).toEqual([shownOf(body)]);
    }
  });
});
