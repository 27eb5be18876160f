/** Gives the same `consul.d` to Consul's agent and to the host agent, and compares what another machine then reads. */

import { expect, test } from 'vitest';
import { consul, manifest, type Registry } from './registries.ts';
import { cannotRun, type Machine, Site, until } from './site.ts';

const dbAddress = '10.0.0.2';

const files = {
  'node.hcl': `
    node_meta { rack = "r7" }
    enable_local_script_checks = true
    check { id = "disk", name = "Disk", notes = "Free space", args = ["sh", "disk.sh"], interval = "1s" }
  `,
  'pg.json': {
    service: {
      name: 'pg',
      id: 'pg-primary',
      port: 5432,
      tags: ['primary'],
      meta: { version: '15' },
      weights: { passing: 3, warning: 1 },
      checks: [
        { name: 'Patroni', http: 'http://127.0.0.1:8008/', interval: '1s' },
        { id: 'lag', name: 'Lag', args: ['sh', 'lag.sh'], interval: '1s' },
      ],
    },
  },
  'exporter.hcl': `
    services {
      name = "exporter"
      port = 9187
      check { tcp = "127.0.0.1:8008", interval = "1s" }
    }
    services { name = "backup", address = "10.0.0.99", port = 873 }
  `,
};

const paths = [
  ...['pg', 'pg?passing', 'exporter', 'exporter?passing', 'backup', 'pg?node-meta=rack:r7', 'pg?node-meta=rack:r8'].map(
    (query) => `health/service/${query}`,
  ),
  ...['health/node/db-1', 'health/checks/pg', 'catalog/node/db-1', 'catalog/service/pg'],
];
const localPaths = ['agent/services', 'agent/checks'];
const names = ['pg.service', 'primary.pg.service', 'replica.pg.service', 'exporter.service', 'backup.service'];

/** Removes the deliberate differences from Consul from one object of a response. */
function withoutDifferences(fields: Record<string, unknown>): Record<string, unknown> {
  const { CreateIndex: _created, ModifyIndex: _modified, ...kept } = fields;
  const isNode = 'Datacenter' in kept;
  if (isNode) delete kept.ID;
  else delete kept.TaggedAddresses;
  for (const field of ['ServiceTaggedAddresses', 'Proxy', 'ServiceProxy']) delete kept[field];
  if (kept.Meta === null) kept.Meta = {};
  if (kept.ServiceID === '') delete kept.Type;
  // Consul leaves the address of a service empty if it is the node's.
  for (const field of ['Address', 'ServiceAddress']) if (kept[field] === '') kept[field] = dbAddress;
  if (kept.Type === 'http' || kept.Type === 'tcp') delete kept.Output;
  return kept;
}

/** Removes the differences at every level, and sorts the lists of checks. */
function comparable(value: unknown): unknown {
  if (typeof value !== 'object' || value === null) return value;
  if (Array.isArray(value)) {
    return [...value].sort((a, b) => String(a.CheckID).localeCompare(String(b.CheckID))).map(comparable);
  }
  const fields = Object.entries(withoutDifferences({ ...value }));
  return Object.fromEntries(fields.map(([field, inner]) => [field, comparable(inner)]));
}

async function readAll(reader: Machine, db: Machine) {
  const seen: Record<string, unknown> = {};
  for (const path of paths) seen[path] = comparable(await reader.api('GET', path));
  for (const path of localPaths) seen[path] = comparable(await db.api('GET', path));
  for (const name of [...names, 'db-1.node']) seen[name] = await reader.dig(`${name}.consul`);
  for (const name of names) {
    // docs/dns.md explains why the weights have another scale.
    const records = await reader.dig(`${name}.consul`, 'SRV');
    seen[`${name} SRV`] = records.map((record) => record.replace(/ \d+/, ''));
  }
  return seen;
}

/** Takes the checks through their states, and returns all responses in each state. */
async function observe(registry: Registry) {
  const site = await Site.start(registry, 1);
  const [db, reader] = await Promise.all([site.addMachine('db-1', files), site.addMachine('web-1')]);
  const exits = (script: string, code: number) => db.host.write(script, `echo "exit code ${code}"; exit ${code}`);
  const readWhen = async (statuses: Readonly<Record<string, string>>) => {
    await until(`the checks to be ${JSON.stringify(statuses)}`, async () => {
      const checks: { CheckID: string; Status: string }[] = await reader.api('GET', 'health/node/db-1');
      const has = ([id, status]: string[]) => checks.some(({ CheckID, Status }) => CheckID === id && Status === status);
      if (!Object.entries(statuses).every(has)) throw new Error(JSON.stringify(checks));
      return true;
    });
    return readAll(reader, db);
  };
  const listenerIs = (status: string) => ({ 'service:pg-primary:1': status, 'service:exporter': status });

  const listener = db.serve(8008, '127.0.0.1');
  exits('disk.sh', 0);
  exits('lag.sh', 0);
  const passing = await readWhen({ disk: 'passing', lag: 'passing', ...listenerIs('passing') });
  exits('lag.sh', 1);
  const scriptWarns = await readWhen({ lag: 'warning' });
  exits('disk.sh', 2);
  const nodeFails = await readWhen({ disk: 'critical' });
  exits('disk.sh', 0);
  await listener.stop();
  const listenerIsDown = await readWhen({ disk: 'passing', ...listenerIs('critical') });
  return { passing, scriptWarns, nodeFails, listenerIsDown };
}

test.skipIf(cannotRun())("the catalog, the health of services and DNS equal Consul's", async () => {
  const [expected, found] = await Promise.all([observe(consul), observe(manifest)]);
  expect(expected.passing['primary.pg.service']).toEqual([dbAddress]);
  expect(expected.nodeFails['backup.service']).toEqual([]);
  expect(found).toEqual(expected);
});
