/** Runs Consul's own commands and Prometheus on a machine, without an address in any of their settings. */

import { readFileSync, rmSync } from 'node:fs';
import { expect, test } from 'vitest';
import { toolPath } from '../../harness/tools.ts';
import { consulProgram } from '../consul/real-consul.ts';
import { registries } from './registries.ts';
import { cannotRun, type Machine, Site } from './site.ts';

const web = (tags: readonly string[] = []) => ({ service: { name: 'web', port: 8080, tags } });

/** This handler saves the nodes with a passing instance of `web`, as GitLab's handler for PgBouncer does. */
const watchFile = `watches = [
  { type = "service", service = "web", passingonly = true, args = ["sh", "-c", "cat > new && mv new watched.json"] }
]`;

const nodesIn = (json: string): string[] => JSON.parse(json).map(({ Node }: { Node: { Node: string } }) => Node.Node);

async function listsMembers(machine: Machine) {
  const lines = () => machine.consul('members').then((text) => text.trim().split('\n').slice(1));
  const columns = async () => (await lines()).map((line) => line.replace(/:\d+/, '').split(/ +/).slice(0, 4).join(' '));
  await expect
    .poll(columns)
    .toEqual([
      'server-1 10.0.0.1 alive server',
      'server-2 10.0.0.2 alive server',
      'server-3 10.0.0.3 alive server',
      'ops-1 10.0.0.5 alive client',
      'web-1 10.0.0.4 alive client',
    ]);
}

async function reloads(machine: Machine, reader: Machine) {
  machine.host.write('consul.d/web.json', web(['blue']));
  const cache = machine.host.write('consul.d/cache.hcl', 'service { name = "cache", port = 6379 }');
  expect(await machine.consul('reload')).toContain('Configuration reload triggered');
  await reader.resolves('blue.web.service.consul', machine);
  await reader.resolves('cache.service.consul', machine);

  machine.host.write('consul.d/cache.hcl', 'service { name = "cache", port = ');
  await expect(machine.consul('reload')).rejects.toThrow('Error reloading');
  await expect.poll(() => machine.agent.output).toContain('cache.hcl');
  expect(Object.keys(await machine.api('GET', 'agent/services')).sort()).toEqual(['cache', 'web']);

  rmSync(cache);
  await machine.consul('reload');
  await reader.resolves('cache.service.consul');
}

/** The reader follows each change in DNS, with `consul watch`, and with the watch in its files. */
async function maintains(machine: Machine, reader: Machine) {
  const handler = 'cat > new-2 && mv new-2 command.json';
  reader.host.start([consulProgram, 'watch', '-type=service', '-service=web', '-passingonly=true', handler]);
  const watched = () =>
    ['watched.json', 'command.json'].map((file) => nodesIn(readFileSync(`${reader.host.directory}/${file}`, 'utf8')));
  const webIsOn = async (...machines: Machine[]) => {
    await reader.resolves('web.service.consul', ...machines);
    await expect.poll(watched).toEqual(Array(2).fill(machines.map(({ host }) => host.name)));
  };
  await webIsOn(machine);

  await machine.consul('maint', '-enable', '-reason=new kernel');
  await webIsOn();
  await machine.restartAgent('SIGKILL');
  expect(await machine.consul('maint')).toMatch(/Node:\s+Name: +web-1\s+Reason: new kernel/);
  expect(await reader.api('GET', 'health/node/web-1')).toContainEqual(
    expect.objectContaining({ CheckID: '_node_maintenance', Status: 'critical', Notes: 'new kernel' }),
  );
  await machine.consul('maint', '-disable');
  await webIsOn(machine);

  await machine.consul('maint', '-enable', '-service=web', '-reason=deployment');
  await webIsOn();
  expect(await machine.consul('maint')).toMatch(/^Service:\s+ID: +web\s+Reason: deployment/);
  await machine.consul('maint', '-disable', '-service=web');
  await webIsOn(machine);
  expect(await machine.consul('maint')).toBe('');
}

/** Consul has no minimum, so only Manifest runs this, with the given agent or member. */
async function guards(machine: Machine, address: string) {
  const consul = (...args: string[]) =>
    machine.host.run('env', `CONSUL_HTTP_ADDR=${address}:8500`, consulProgram, ...args);
  const ids = ['db-1', 'db-2'];
  for (const id of ids) await consul('services', 'register', '-name=db', `-id=${id}`, '-port=5432', '-meta=min_up=1');
  await consul('maint', '-enable', '-service=db-1');
  await expect(consul('maint', '-enable', '-service=db-2')).rejects.toThrow('db needs 1 instance that is up');
  expect((await consul('maint')).match(/db-\d/g)).toEqual(['db-1']);
  for (const id of ids) await consul('services', 'deregister', `-id=${id}`);
}

async function locks(machine: Machine, other: Machine) {
  // The directory can be created only while the other command is not running.
  const busy = `${machine.host.directory}/busy`;
  const job = `mkdir ${busy} && curl -s localhost:8500/v1/session/node/$(hostname) && sleep 1 && rmdir ${busy}`;
  const outputs = await Promise.all([machine, other].map((one) => one.consul('lock', '-child-exit-code', 'job', job)));
  expect(outputs.map((output) => JSON.parse(output))).toMatchObject([[{ Node: 'web-1' }], [{ Node: 'ops-1' }]]);
}

async function relabels({ host }: Machine) {
  const copy = (from: string, to: string) => ({ source_labels: [`__meta_consul_${from}`], target_label: to });
  const job = {
    job_name: 'web',
    consul_sd_configs: [{ services: ['web'], node_meta: { rack: 'r7' }, refresh_interval: '1s' }],
    relabel_configs: [copy('node', 'instance'), copy('metadata_rack', 'rack'), copy('dc', 'dc')],
  };
  const file = host.write('prometheus.yml', { scrape_configs: [job] });
  host.start([toolPath('prometheus'), `--config.file=${file}`, '--web.listen-address=127.0.0.1:9090']);
  const targets = async () => JSON.parse((await host.request('GET', 'http://127.0.0.1:9090/api/v1/targets')).text);
  await expect.poll(targets, { interval: 500, timeout: 60_000 }).toMatchObject({
    data: {
      activeTargets: [
        { scrapeUrl: 'http://10.0.0.4:8080/metrics', labels: { instance: 'web-1', rack: 'r7', dc: 'dc1' } },
      ],
    },
  });
}

test.skipIf(cannotRun('prometheus')).for(registries)(
  '$name serves members, reload, maint, watch, lock and leave, and gives Prometheus the name and meta of a node',
  async (registry) => {
    const site = await Site.start(registry);
    const [machine, reader] = await Promise.all([
      site.addMachine('web-1', { 'web.json': web(), 'meta.hcl': 'node_meta { rack = "r7" }' }),
      site.addMachine('ops-1', { 'watch.hcl': watchFile }),
    ]);
    await listsMembers(reader);
    await reloads(machine, reader);
    await maintains(machine, reader);
    if (registry.name === 'Manifest') for (const address of ['10.0.0.1', '127.0.0.1']) await guards(machine, address);
    await Promise.all([locks(machine, reader), relabels(reader)]);

    await machine.consul('leave');
    await machine.agent.exited;
    await reader.resolves('web.service.consul');
    await expect.poll(() => reader.api('GET', 'catalog/node/web-1')).toBeNull();
  },
);
