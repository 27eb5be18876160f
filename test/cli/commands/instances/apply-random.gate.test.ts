/**
 * Applies random pairs of files beside running programs, and checks the rule of `apply` (docs/cli.md). The registry's own
 * responses before and after each file decide what was taken.
 */

import { afterAll, beforeAll, expect, test } from 'vitest';
import { stringify } from 'yaml';
import { ManifestClient } from '../../../../src/client/index.ts';
import type { Environment, InstanceRecord } from '../../../../src/shared/replicated/records.ts';
import { startTestRegistry, type TestRegistry } from '../../../../src/testing/index.ts';
import { SeededRandom } from '../../../consensus/transport/random-messages.ts';
import { call } from '../../../harness/rest.ts';
import { isLongRun } from '../../../long-run.ts';
import { useVirtualTime } from '../../../virtual-time.ts';
import { run } from '../../command-line.ts';

useVirtualTime();

let registry: TestRegistry;
let client: ManifestClient;

beforeAll(async () => {
  registry = await startTestRegistry();
  client = new ManifestClient(registry.url, { environment: '' });
});

afterAll(async () => {
  client.close();
  await registry.close();
});

interface Entry {
  readonly name: string;
  readonly id: string | undefined;
  readonly port: number;
  readonly version: string;
  readonly tags: readonly string[];
  readonly environment: Environment | undefined;
  readonly region: string | undefined;
}

const host = '192.0.2.1';
const native = ({ name, id, port, version, ...metadata }: Entry) => {
  return { name, id, version, interfaces: { TCP: `${host}:${port}` }, metadata };
};
const ofConsul = ({ name, id, port, tags, ...meta }: Entry) => ({ name, id, address: host, port, tags, meta });
const inHcl = (object: object): string =>
  Object.entries(object)
    .filter(([, value]) => value !== undefined)
    .map(([key, value]) => (key === 'meta' ? `meta {\n${inHcl(value)}\n}` : `${key} = ${JSON.stringify(value)}`))
    .join('\n');

const formats = {
  yaml: (entries: readonly Entry[]) => entries.map((each) => stringify(native(each))).join('---\n'),
  json: (entries: readonly Entry[]) => JSON.stringify({ services: entries.map(native) }),
  consul: (entries: readonly Entry[]) => JSON.stringify({ services: entries.map(ofConsul) }),
  hcl: (entries: readonly Entry[]) => entries.map((each) => `services {\n${inHcl(ofConsul(each))}\n}`).join('\n'),
};

/** The ids of the two families never meet, so most pairs stay in one family. */
const pairs = [
  ['yaml', 'json'],
  ['consul', 'hcl'],
  ['json', 'yaml'],
  ['hcl', 'consul'],
  ['yaml', 'hcl'],
  ['consul', 'json'],
] as const;

const tags = ['production', 'staging', 'qa', 'primary'] as const;

/** Returns random entries, or variants of `earlier`, because entries that differ in little are the hardest to tell apart. */
function entriesOf(random: SeededRandom, name: string, earlier: readonly Entry[] = []): readonly Entry[] {
  const firstPort = 1 + random.integer(3);
  return Array.from({ length: 1 + random.integer(2) }, (_, at) => {
    const fresh = {
      id: random.integer(4) === 0 ? `${name}${['', '-2'][at]}` : undefined,
      version: random.oneOf(['1.0.0', '2.0.0']),
      tags: tags.filter(() => random.integer(4) === 0),
      environment: random.oneOf([undefined, undefined, 'production', 'staging'] as const),
      region: random.oneOf([undefined, 'eu', 'us']),
    };
    const changed = Object.fromEntries(Object.entries(fresh).filter(() => random.integer(3) === 0));
    const own = earlier[at] ? { ...earlier[at], ...changed } : { name, ...fresh };
    // The default id of an entry must not be the written id of another one.
    return { ...own, port: firstPort + at, id: at > 0 && own.id === undefined ? `${name}-2` : own.id };
  });
}

const apply = (input: string) => run(['apply', '-', '--url', registry.url], { input });
const portOf = ({ interfaces }: InstanceRecord) => Number(interfaces.TCP?.split(':')[1]);

/** Returns the ports of the instances that each lookup finds. */
async function lookUp(name: string): Promise<ReadonlyMap<string, readonly number[]>> {
  const filters = ['environment=production', 'environment=staging', 'version=1.0.0', 'version=2.0.0', 'region=eu'];
  const paths = [
    ...[...filters, 'tag=primary&region=eu'].map((filter) => `services?service=${name}&${filter}`),
    ...tags.map((tag) => `catalog/service/${name}?tag=${tag}`),
  ];
  const read = async (path: string) => {
    const found: (InstanceRecord & { ServicePort?: number })[] = (await call(registry.url, 'GET', `/v1/${path}`)).body;
    return [path, found.map((each) => each.ServicePort ?? portOf(each))] as const;
  };
  return new Map(await Promise.all(paths.map(read)));
}

/** An entry still means an environment that it has as a tag. If only a tag has named production, it needs no label at all. */
function staysIn(environment: string, entry: Entry | undefined, wasDeclared: boolean): boolean {
  if (!entry || entry.environment) return false;
  const hasNoLabel = entry.tags.every((tag) => tag === 'primary');
  return entry.tags.includes(environment) || (environment === 'production' && hasNoLabel && !wasDeclared);
}

/** Applies a file twice, and checks that it takes nothing, that its fields take effect, and that it is then unchanged. */
async function applyAndCheck(name: string, entries: readonly Entry[], text: string): Promise<boolean> {
  const [records, found] = [await client.getInstances(name), await lookUp(name)];
  const { code, err } = await apply(text);
  const [after, foundAfter] = [await client.getInstances(name), await lookUp(name)];
  const story = `${text}\n${err}\n${JSON.stringify(records)}`;
  const leases = (all: readonly InstanceRecord[]) => all.flatMap((each) => (each.permanent ? [] : each.lease_id));
  expect(leases(after), story).toEqual(leases(records));

  const isNamed = ({ id }: InstanceRecord) => entries.some((each) => each.id === id.replace(/-[\da-f]{12}$/, ''));
  const unnamed = records.filter((each) => !isNamed(each)).map(portOf);
  for (const [path, ports] of found) {
    const lost = foundAfter.get(path)?.length ? [] : ports.filter((port) => unnamed.includes(port));
    if (lost.length === 0) continue;
    const isEdit = lost.every((port) => entries.some((each) => each.port === port));
    const [environment] = /production|staging/.exec(path) ?? [];
    if (!isEdit || path.includes('?tag=') || environment)
      expect(err, story).toMatch(/no longer find|moves this|replaces the instance/);
    const declared = records.filter((each) => lost.includes(portOf(each)) && each.metadata.environment);
    if (!environment || staysIn(environment, entries[0], declared.length > 0)) continue;
    // Otherwise, a lookup by an environment ends only if an entry at the same address has dropped its tag.
    const dropsOwnTag = declared.every(({ metadata }) => !path.endsWith(`=${metadata.environment}`));
    expect([isEdit, dropsOwnTag], `${path}\n${story}`).toEqual([true, true]);
  }
  if (code !== 0) {
    expect([code, err], story).toEqual([2, expect.stringMatching(/Add "id: |Add a new id|another id/)]);
    return false;
  }

  for (const { port, version, tags, environment, region } of entries) {
    const shown = after.map((each) => {
      const { tags = [], environment, region } = each.metadata;
      return { port: portOf(each), version: each.version, tags, environment, region };
    });
    expect(shown, story).toContainEqual({ port, version, tags, environment, region });
  }
  expect((await apply(text)).out, story).toMatch(/^(unchanged \S+\n)+$/);
  expect(await client.getInstances(name), story).toEqual(after);
  return true;
}

/** Edits the output of `list`, copies it to another name, and checks that the programs, drains and weights outlast both. */
async function checkRecords(name: string): Promise<void> {
  const records = await client.getInstances(name);
  const edited = records.map((record) => ({ ...record, metadata: { owner: 'team', ...record.metadata } }));
  const copies = records.map((record) => ({ ...record, name: `${name}-copy` }));
  const text = stringify([...edited, ...copies]);
  expect(await apply(text), text).toMatchObject({ code: 0 });
  // The key of a process follows from the metadata.
  const derived = ({ process }: InstanceRecord) => ({
    revision: expect.any(Number),
    process: process && expect.any(String),
  });
  expect(await client.getInstances(name)).toEqual(edited.map((each) => ({ ...each, ...derived(each) })));
  const settings = ({ id, draining, weight }: InstanceRecord) => ({ id, draining, weight });
  expect((await client.getInstances(`${name}-copy`)).map(settings)).toEqual(records.map(settings));
  expect((await apply(text)).out).toMatch(/^(unchanged \S+\n)+$/);
}

const seeds = Array.from({ length: isLongRun ? 600 : 6 }, (_, at) => at + 1);

test.each(seeds)('seed %d: apply takes nothing from another owner, and drops nothing silently', async (seed) => {
  const [random, name] = [new SeededRandom(seed), `db${seed}`];
  const [one, other] = pairs[seed % pairs.length] ?? pairs[0];
  const [program] = entriesOf(random, name);
  const id = random.oneOf(['program', 'program', 'program', name, `${name}-2`]);
  const body = program && native({ ...program, id, port: 9 });
  expect((await call(registry.url, 'POST', '/v1/services', body)).status).toBe(201);

  const first = entriesOf(random, name);
  if (await applyAndCheck(name, first, formats[one](first))) {
    const edits = [
      (each: Entry) => ({ ...each, port: each.port + 10 }),
      (each: Entry) => ({ ...each, version: '3.0.0' }),
    ];
    const moved = first.map((each) => ({ ...each, port: each.port + 20, version: '4.0.0', region: 'asia' }));
    for (const entries of [moved, first])
      expect(await apply(formats[one](entries)), 'a move with other edits').toMatchObject({ code: 0 });
    for (const entries of [first.map(random.oneOf(edits as [(typeof edits)[0]])), first]) {
      expect(await apply(formats[one](entries)), 'a deliberate edit').toMatchObject({ code: 0, err: '' });
    }
  }
  const second = entriesOf(random, name, first);
  await applyAndCheck(name, second, formats[other](second));

  const [drained] = await client.getInstances(name);
  if (drained) await client.setMaintenance({ name, id: drained.id, draining: random.boolean(), weight: 1 + seed });
  await checkRecords(name);
});
