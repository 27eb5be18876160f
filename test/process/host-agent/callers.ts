/** Programs that call the service `web` twice a second, through DNS, HAProxy and both clients. Each prints a line per call. */

import { fileURLToPath } from 'node:url';
import { toolPath } from '../../harness/tools.ts';
import type { Daemon, Host } from './network.ts';
import { until } from './site.ts';

const root = new URL('../../../', import.meta.url);

/** HAProxy listens on port 81, and forgets its servers as soon as DNS does. */
export const haproxySettings = (nameserver = '127.0.0.1:8600'): string => `
resolvers agent
  nameserver agent ${nameserver}
  hold nx 1s
  hold other 1s
  hold timeout 1s

listen web
  mode http
  bind 127.0.0.1:81
  timeout client 10s
  timeout connect 5s
  timeout server 10s
  server-template web 4 _web._tcp.service.consul resolvers agent init-addr none
`;

const inJavaScript = `
import { Resolver } from 'node:dns/promises';
import { ManifestClient } from '${new URL('dist/client/grpc/index.js', root)}';

const view = await new ManifestClient().follow({ services: ['web'] }).ready();
const resolver = new Resolver();
resolver.setServers([process.argv[2]]);
const ways = {
  DNS: async () => 'http://' + (await resolver.resolve4('web.service.consul'))[0] + ':8080',
  HAProxy: async () => 'http://127.0.0.1:81',
  TypeScript: async () => view.pick('web').interfaces.REST,
};
for (const [way, find] of Object.entries(ways)) {
  const call = async () => (await fetch(await find(), { method: 'HEAD', signal: AbortSignal.timeout(10_000) })).status;
  setInterval(async () => console.log(way, await call().catch(String)), 500);
}
`;

const inPython = `
import time, urllib.request
from chora_manifest_client import CachedRegistry, ManifestClient

registry = CachedRegistry(ManifestClient())
while True:
    try:
        with urllib.request.urlopen(registry.get_service("web")["interfaces"]["REST"], timeout=10) as response:
            print("Python", response.status, flush=True)
    except Exception as error:
        print("Python", repr(error), flush=True)
    time.sleep(0.5)
`;

const ways = ['DNS', 'HAProxy', 'TypeScript', 'Python'];

export interface Callers {
  /** Waits until each caller has made the calls of so many further seconds. */
  callFor(seconds: number): Promise<void>;
  failures(): string[];
}

export async function startCallers(host: Host, urls: string, nameserver: string): Promise<Callers> {
  host.start([toolPath('haproxy'), '-db', '-f', host.write('haproxy.cfg', haproxySettings(nameserver))]);
  await until('HAProxy to serve', async () => (await host.request('GET', 'http://127.0.0.1:81')).status === 200);
  const env = {
    MANIFEST_URL: urls,
    MANIFEST_ENDPOINTS: urls.replace(/http:\/\/([\d.]+):8500/g, '$1:8502'),
    PYTHONPATH: fileURLToPath(new URL('clients/python/src', root)),
  };
  const programs: readonly Daemon[] = [
    host.start([process.execPath, host.write('caller.mjs', inJavaScript), nameserver], { env }),
    host.start([toolPath('python3'), '-B', host.write('caller.py', inPython)], { env }),
  ];
  const callsOf = (way: string) =>
    programs.flatMap(({ output }) => output.split('\n').slice(0, -1)).filter((line) => line.startsWith(`${way} `));
  return {
    async callFor(seconds) {
      const starts = ways.map((way) => ({ way, count: callsOf(way).length }));
      for (let second = 1; second <= seconds; second++)
        await until(`calls on ${host.name}`, () =>
          starts.every(({ way, count }) => callsOf(way).length >= count + 2 * second),
        );
    },
    failures: () =>
      ways.flatMap((way) =>
        callsOf(way).flatMap((line, at) => (line === `${way} 200` ? [] : `${host.name}, call ${at}: ${line}`)),
      ),
  };
}
