/** Five programs that find services through the registry. None has health checks of its own, or repeats a request. */

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { ManifestClient } from '../../../src/client/index.ts';
import { type Cluster, freePorts } from '../../harness/cluster.ts';
import { projectDirectory, startPython } from '../../harness/python.ts';
import { call } from '../../harness/rest.ts';
import { toolPath } from '../../harness/tools.ts';
import { type Caller, grpcJs } from '../xds/callers.ts';
import { bootstrapFile } from '../xds/setting.ts';

export interface Setting {
  readonly cluster: Cluster;
  readonly dnsPorts: readonly number[];
  /** Traefik takes only one address, so it asks the member that runs during the outage. */
  readonly survivor: number;
  readonly services: readonly string[];
}

const sampleSize = 40;

async function end(child: ChildProcess): Promise<void> {
  if (child.kill('SIGKILL')) await once(child, 'exit');
}

/** The proxies choose the service by the header `Host`. */
function overHttp(name: string, urlOf: (service: string) => string, close: Caller['close']): Caller {
  const send = async (host: string): Promise<string> => {
    const { status, body } = await call(urlOf(host), 'GET', `/${name}`, undefined, {
      headers: { host },
      timeoutMs: 30_000,
    });
    return status === 200 ? body : `failed: status ${status}`;
  };
  const callOnce = (service: string) => send(service).catch((error) => `failed: ${error}`);
  return {
    sampleSize,
    call: (service, count) => Promise.all(Array.from({ length: count }, () => callOnce(service))),
    close,
  };
}

/** The resolvers and each backend are the example of the manual. */
async function haproxy({ cluster, dnsPorts, services }: Setting): Promise<Caller> {
  const page = readFileSync(join(projectDirectory, 'docs/dns.md'), 'utf8');
  const [, resolvers = '', backend = ''] = /# HAProxy\n\n```text\n(.*?)(backend .*?)```/s.exec(page) ?? [];
  const [port] = await freePorts(1);
  const config = `global
  maxconn 500
  nbthread 1
defaults
  mode http
  retries 0
  timeout connect 30s
  timeout client 30s
  timeout server 30s
frontend all
  bind 127.0.0.1:${port}
  use_backend %[req.hdr(host)]
${resolvers.replace(/10\.0\.0\.(\d):8600/g, (_, number) => `127.0.0.1:${dnsPorts[number - 1]}`)}
${services.map((service) => backend.replaceAll('billing', service)).join('')}`;
  const file = join(cluster.directory, 'haproxy.conf');
  writeFileSync(file, config);
  const child = spawn(toolPath('haproxy'), ['-db', '-f', file], { stdio: 'ignore' });
  return overHttp(
    'haproxy',
    () => `http://127.0.0.1:${port}`,
    () => end(child),
  );
}

async function traefik({ cluster, survivor }: Setting): Promise<Caller> {
  const [port] = await freePorts(1);
  const flags = [
    '--global.checknewversion=false',
    '--global.sendanonymoususage=false',
    `--entrypoints.web.address=127.0.0.1:${port}`,
    '--providers.providersthrottleduration=100ms',
    `--providers.consulcatalog.endpoint.address=${new URL(cluster.url(survivor)).host}`,
    '--providers.consulcatalog.refreshinterval=1s',
    '--providers.consulcatalog.strictchecks=passing',
    // Otherwise its reads fail during the outage, and it waits up to a minute before the next attempt.
    '--providers.consulcatalog.stale=true',
  ];
  const child = spawn(toolPath('traefik'), flags, { env: {}, stdio: 'ignore' });
  return overHttp(
    'traefik',
    () => `http://127.0.0.1:${port}`,
    () => end(child),
  );
}

async function xds({ cluster }: Setting): Promise<Caller> {
  return grpcJs.start(await bootstrapFile(cluster, '--url', cluster.url(0)));
}

async function typescript({ cluster, services }: Setting): Promise<Caller> {
  const client = new ManifestClient(cluster.urls);
  const view = await client.follow({ services }).ready();
  const urlOf = (service: string) => view.pick(service)?.interfaces.REST ?? 'the view has no instance';
  return overHttp('typescript', urlOf, async () => {
    view.close();
    await client.close();
  });
}

async function python({ cluster }: Setting): Promise<Caller> {
  const env = { PYTHONPATH: 'clients/python/src', MANIFEST_URL: cluster.urls.join() };
  const child = startPython(['test/process/outage/caller.py'], env);
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  const complaints = child.stderr.toArray();
  // If the program has ended, `call` reports that together with the program's own message.
  child.stdin.on('error', () => {});
  return {
    sampleSize,
    async call(service, count) {
      child.stdin.write(`${service} ${count}\n`);
      const line = await lines.next();
      if (line.done) throw new Error(`caller.py has ended:\n${(await complaints).join('')}`);
      return JSON.parse(line.value);
    },
    close: () => end(child),
  };
}

/** The keys are the names under which the servers count the requests. */
export const callerStarts = { haproxy, traefik, xds, typescript, python };
