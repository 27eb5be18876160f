import { spawn } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { freePorts } from '../../../../test/harness/cluster.ts';
import { waitFor } from '../../../../test/harness/wait-for.ts';
import { host } from '../../consul/servers.ts';
import { after, empty, http, type Round, type Row, shared, type Table, type TableOf } from '../row.ts';
import type { Target } from '../target.ts';
import { consulRows, ownHostRows } from './consul.ts';
import { dnsRows } from './dns.ts';
import { restRows } from './rest.ts';

const node = 'agent-host';

/** Starts a host agent in front of Manifest, or Consul's own agent in front of Consul. */
async function startAgent(target: Target): Promise<Round['at'] & { readonly pid: number }> {
  const [port, dnsPort = 0, serf_lan] = await freePorts(3);
  const [file, ports] = [join(target.directory, 'agent.json'), { http: port, dns: dnsPort }];
  const ofConsul = { ports: { ...ports, serf_lan }, retry_join: [target.otherAddress], disable_update_check: true };
  writeFileSync(file, JSON.stringify({ node_name: node, bind_addr: host, ports, ...(target.isConsul && ofConsul) }));
  const flags = ['--config-file', file, '--data-dir', join(target.directory, 'agent')];
  const options = { stdio: 'ignore', env: {} } as const;
  const { pid = 0 } = target.own(
    target.isConsul
      ? spawn(target.program, ['agent', ...flags], options)
      : spawn(process.execPath, [target.program, 'agent', '--url', target.url, ...flags], options),
  );
  const isListed = async () => (await target.http('GET', `/v1/health/node/${node}`)).includes('passing') || undefined;
  await waitFor(isListed, { timeoutMs: 60_000, everyMs: 200, what: 'the agent to register its node' });
  return { url: `http://${host}:${port}`, dnsPort, pid };
}

/** Sends a row through the agent, whose CPU time is added to that of the server. */
function viaAgent({ before, undo, inConsul, ...row }: Row): Row {
  return {
    ...row,
    send: async (round) => row.send({ ...round, at: await round.target.once(startAgent) }),
    helpers: async (target) => [(await target.once(startAgent)).pid],
    ...(before && { before: viaAgent(before) }),
    ...(undo && { undo: viaAgent(undo) }),
    ...(inConsul && { inConsul: viaAgent(inConsul) }),
  };
}

const picked = (table: Table, prefix: string, keys: readonly string[]): Table =>
  Object.fromEntries(keys.map((key) => [`forwarded, ${prefix}${key}`, table[key] ?? `The table has no row "${key}".`]));

/** The keys are the endpoints that the agent serves itself. It forwards all other requests, of which each kind has a row. */
export const agentRows: TableOf = (fleet) => {
  const maintenance = (enable: boolean) => http(`PUT /v1/agent/maintenance?enable=${enable}`, empty);
  const rows: Table = {
    ...ownHostRows,
    'PUT /agent/maintenance': shared(after(maintenance(true), maintenance(false))),
    'PUT /agent/reload': shared(http('PUT /v1/agent/reload', empty)),
    'PUT /agent/leave': 'It ends the agent.',
    'GET /agent/metrics': http('GET /v1/agent/metrics?format=prometheus', /manifest_agent/),
    ...picked(consulRows(fleet), '', [
      'GET /health/service/{name}',
      'GET /catalog/services',
      'GET /catalog/nodes',
      'GET /catalog/node/*',
      'GET /status/leader',
      'GET /kv/*',
      'PUT /kv/*',
      'PUT /session/renew/*',
    ]),
    ...picked(restRows(fleet), '', [
      'GET /services/{name}/instances',
      'PUT /services/{name}/{id}/heartbeat',
      'GET /watch',
    ]),
    ...picked(dnsRows(fleet), 'DNS ', ['service, A', 'service, SRV', 'service, unknown', 'node', 'reverse']),
  };
  return Object.fromEntries(
    Object.entries(rows).map(([key, row]) => [key, typeof row === 'string' ? row : viaAgent(row)]),
  );
};
