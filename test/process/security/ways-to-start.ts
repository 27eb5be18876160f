/** The ways in which the manual starts a member, with no option about access beyond those that the manual gives. */

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { objectsIn } from '../../docs/chart-examples.ts';
import { clusterSecret, fastProgram } from '../../harness/cluster.ts';
import { helmPath, plainManifestsFile, renderChart } from '../../harness/helm.ts';
import { projectDirectory } from '../../harness/python.ts';
import type { Daemon, Host } from '../host-agent/network.ts';
import { until } from '../host-agent/site.ts';

type Variables = Readonly<Record<string, string>>;

export interface Way {
  /** Starts the member on `host`. `first` is a free machine for another member. */
  start(host: Host, first: Host): Promise<unknown> | unknown;
  /** The file of the cluster secret, below the directory of the host. A member without it needs no TLS and no token. */
  readonly secretFile?: string;
  /** The default is the address of the host. */
  readonly address?: string;
}

export const manifest = (...args: readonly string[]): string[] => [process.execPath, fastProgram(), ...args];

const read = (path: string): string => readFileSync(join(projectDirectory, path), 'utf8');

export function untilReady(host: Host, address = host.address): Promise<void> {
  return until('the member', async () => (await host.request('GET', `http://${address}:8500/readyz`)).status === 200);
}

function serve(host: Host, flags: readonly string[], env: Variables = {}): Daemon {
  host.write('secret', clusterSecret);
  host.write('token', 'a-shared-token-that-only-tests-know');
  return host.start(manifest('serve', ...flags), { env });
}

const onItsAddress = (host: Host): string[] => ['--host', host.address, '--cluster-secret-file', 'secret'];

async function startFirst(first: Host): Promise<string> {
  serve(first, onItsAddress(first));
  await untilReady(first);
  return first.write('first.json', { host: first.address, 'cluster-secret-file': 'secret' });
}

function inContainer(host: Host, env: Variables = {}): Daemon {
  const [, MANIFEST_HOST = ''] = /MANIFEST_HOST=(\S+)/.exec(read('Dockerfile')) ?? [];
  return serve(host, [], { MANIFEST_HOST, MANIFEST_DATA_DIR: 'data', ...env });
}

/** The pod runs alone, and so gets only the variables about its listeners and access. */
function inPod(host: Host, objects: string): Daemon {
  const { spec } = objectsIn(objects).find(({ kind }) => kind === 'StatefulSet');
  const files: Variables = { '/run/manifest/cluster-secret': 'secret', '/run/manifest/token': 'token' };
  const variables = (spec.template.spec.containers[0].env as { name: string; value: string }[])
    .filter(({ name }) => /^MANIFEST_(HOST|SECURE|ANONYMOUS|TLS|ALLOW_PLAINTEXT|.*_FILE)$/.test(name))
    .map(({ name, value }) => [name, files[value] ?? value]);
  return inContainer(host, Object.fromEntries(variables));
}

export const commonWays: Readonly<Record<string, Way>> = {
  'serve on loopback': { start: (host) => serve(host, []), address: '127.0.0.1' },
  'the image': { start: (host) => inContainer(host), secretFile: 'data/cluster-secret', address: '127.0.0.1' },
};

export const furtherWays: Readonly<Record<string, Way>> = {
  'kubernetes.yaml': { start: (host) => inPod(host, readFileSync(plainManifestsFile, 'utf8')), secretFile: 'secret' },
  ...(helmPath && { 'the chart': { start: (host) => inPod(host, renderChart({})), secretFile: 'secret' } }),
  setup: {
    async start(host) {
      await host.run('env', `CHORA_MANIFEST_ROOT=${host.directory}`, ...manifest('setup', '--host', host.address));
      serve(host, ['--config', 'etc/manifest/manifest.json']);
    },
    secretFile: 'var/lib/manifest/cluster-secret',
  },
  'serve --join': {
    async start(host, first) {
      await startFirst(first);
      const peers = `node-1=${first.address}:8503,node-2=${host.address}:8503`;
      const joining = ['--join', 'true', '--node-id', 'node-2', '--peers', peers, '--auth-token-file', 'token'];
      serve(host, [...onItsAddress(host), ...joining]);
    },
    secretFile: 'secret',
  },
  join: {
    async start(host, first) {
      const printed = await first.run(...manifest('member', 'invite', '--config', await startFirst(first)));
      const [, address = '', invitation = ''] = /chora-manifest join (\S+) (\S+)/.exec(printed) ?? [];
      host.start(manifest('join', address, invitation, '--data-dir', 'data'));
    },
    secretFile: 'data/cluster-secret',
  },
  'a restore': {
    async start(host, first) {
      const backup = join(first.directory, 'backup');
      await first.run(...manifest('snapshot', 'save', backup, '--config', await startFirst(first)));
      const secret = ['--cluster-secret-file', join(first.directory, 'secret')];
      await host.run(...manifest('snapshot', 'restore', backup, '--data-dir', 'data', ...secret));
      await first.daemons[0]?.stop();
      serve(host, ['--config', 'data/options.json']);
    },
    secretFile: 'data/cluster-secret',
  },
};

export const openOnLoopback: Way = { start: (host) => serve(host, ['--anonymous', 'write']), address: '127.0.0.1' };

export const dockerRunOfManual: Way = {
  start(host) {
    const [, name = '', value = ''] = /^docker run .*-e (\w+)=(\w+)/m.exec(read('docs/containers.md')) ?? [];
    return inContainer(host, { [name]: value });
  },
};
