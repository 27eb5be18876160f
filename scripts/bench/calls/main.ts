/**
 * Compares the rate of calls by name with that of direct calls through the same library. One call is open at a time, and the
 * server does no work, so nothing hides the cost of the choice. The instances are paths of one server, and the direct calls
 * take turns among the same URLs. So both ways use one connection. The argument is the time for each row, in seconds.
 */
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { ManifestClient } from '../../../src/client/index.ts';
import { startCluster } from '../../../test/harness/cluster.ts';
import { httpLibraries, withHttpLibraries } from '../../../test/harness/http-libraries.ts';
import { howToInstallPackages, runPython } from '../../../test/harness/python.ts';
import { median } from '../percentiles.ts';

const [seconds = '5'] = process.argv.slice(2);
if (!(Number(seconds) > 0)) throw new Error('Usage: npm run tool -- bench:calls [SECONDS_FOR_EACH_ROW]');
if (!httpLibraries.every(Boolean))
  throw new Error(`The benchmark needs the HTTP libraries of Python. ${howToInstallPackages}`);

const fileOf = (name: string): string => fileURLToPath(new URL(name, import.meta.url));

/** Returns the calls per second in each pair of rounds. */
async function measure(library: string, service: string, url: string): Promise<{ direct: number; named: number }[]> {
  const env = { ...withHttpLibraries, MANIFEST_URL: url };
  if (library !== 'fetch') return JSON.parse(await runPython([fileOf('rounds.py'), service, seconds, library], env));
  const { stdout } = await promisify(execFile)(process.execPath, [fileOf('rounds.mjs'), service, seconds], { env });
  return JSON.parse(stdout);
}

const cluster = await startCluster({ nodes: 1 });
const client = new ManifestClient(cluster.urls);
const server = createServer((_, response) => response.end('ok'));
try {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const origin = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const ttl = { heartbeat_interval: 600, unhealthy_after: 1_800, remove_after: 3_600 };
  console.log(
    '| library | instances | direct calls/s | calls/s by name | median ratio |\n| --- | --- | --- | --- | --- |',
  );
  for (const count of [2, 1_000]) {
    const name = `billing-${count}`;
    const ids = Array.from({ length: count }, (_, each) => `i${each}`);
    const register = (id: string) =>
      client.register({ name, id, version: '1.0.0', ttl, interfaces: { REST: `${origin}/${id}` } });
    while (ids.length > 0) await Promise.all(ids.splice(0, 50).map(register));
    for (const library of ['fetch', 'httpx', 'httpx-async', 'requests', 'aiohttp']) {
      const pairs = await measure(library, name, cluster.url(0));
      const rates = (['direct', 'named'] as const).map((way) => median(pairs.map((pair) => pair[way])).toFixed(0));
      const ratio = median(pairs.map(({ direct, named }) => named / direct)).toFixed(2);
      console.log(`| ${[library, count, ...rates, ratio].join(' | ')} |`);
    }
  }
} finally {
  client.close();
  server.close();
  await cluster.stop();
}
