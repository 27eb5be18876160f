/**
 * A host with its own Docker or Podman. The engine has private namespaces, storage and socket, so it shares nothing
 * with an engine of the machine, and its firewall rules end with the test. No image is pulled.
 */

import { execFileSync, spawnSync } from 'node:child_process';
import { mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import { toolPath } from '../../harness/tools.ts';
import { waitFor } from '../../harness/wait-for.ts';
import { canMakeHosts, type Daemon, type Host, Network } from '../host-agent/network.ts';
import { isMissing } from '../programs/program.ts';

export type EngineName = 'docker' | 'podman';

export const image = 'busybox:1.37.0';

const [cgroups = ''] = String(spawnSync('findmnt', ['-n', '-t', 'cgroup2', '-o', 'TARGET']).stdout ?? '').split('\n');

export function canRun(name: EngineName): boolean {
  const programs = [name === 'docker' ? 'dockerd' : 'podman', 'docker', 'docker-compose', 'busybox', 'dig'];
  return canMakeHosts && cgroups !== '' && !isMissing(programs.map(toolPath), 'See docs/internals/testing.md.');
}

/** The engines write to /etc, /var and /run whatever their options say. The argument is the cgroup of the test. */
const isolation = `
  for folder in etc var; do
    mkdir $folder $folder.work
    mount -t overlay -o lowerdir=/$folder,upperdir=$PWD/$folder,workdir=$PWD/$folder.work overlay /$folder
  done
  for folder in /run /dev/shm; do mount -t tmpfs tmpfs $folder; done
  rm -f /etc/docker/daemon.json /etc/resolv.conf
  echo "nameserver $2" > /etc/resolv.conf
  # Podman's bridge changes its hardware address as containers come and go. This setting tells the other containers.
  sysctl -q net.ipv4.conf.all.arp_notify=1
  mkdir /run/cgroup "$1/engine"
  mount --bind "$1" /run/cgroup
  mount -t sysfs sysfs /sys
  mount --bind /run/cgroup /sys/fs/cgroup
  echo $$ > /sys/fs/cgroup/cgroup.procs
  touch /run/cgroup-namespace
  unshare --cgroup=/run/cgroup-namespace true`;

const inCgroup = 'echo $$ > /sys/fs/cgroup/engine/cgroup.procs && exec nsenter --cgroup=/run/cgroup-namespace "$@"';

const podmanSettings = `
[containers]
default_ulimits = ["nofile=1024:1024", "nproc=1024:1024"]
pids_limit = 0
[engine]
cgroup_manager = "cgroupfs"
events_logger = "file"
runtime = "runc"
`;

export class EngineHost {
  readonly name: EngineName;
  readonly host: Host;
  readonly network: Network;
  readonly socket: string;
  #engine: Daemon | undefined;

  private constructor(name: EngineName, host: Host, network: Network) {
    this.network = network;
    this.name = name;
    this.host = host;
    this.socket = join(host.directory, 'engine.sock');
  }

  /** The engine runs until the test ends, and has BusyBox as `image`. */
  static async open(name: EngineName, ...dockerOptions: readonly string[]): Promise<EngineHost> {
    const cgroup = mkdtempSync(join(cgroups, 'manifest-test-'));
    // These hooks run in reverse order, so the host's processes have left the cgroup by then.
    onTestFinished(() => void execFileSync('find', [cgroup, '-type', 'd', '-delete']));
    const network = await Network.open();
    const host = await network.addHost('host-1');
    await host.run('sh', '-ec', isolation, 'sh', cgroup, host.address);
    const engine = new EngineHost(name, host, network);
    await engine.start(...dockerOptions);
    const files = `mkdir -p image/bin image/tmp && cp "$0" image/bin && chroot image /bin/busybox --install -s /bin`;
    await host.run('sh', '-c', `${files} && tar -C image -cf image.tar .`, toolPath('busybox'));
    await engine.docker('import', 'image.tar', image);
    return engine;
  }

  async start(...dockerOptions: readonly string[]): Promise<void> {
    const [url, storage] = [`unix://${this.socket}`, join(this.host.directory, 'storage')];
    const command =
      this.name === 'docker'
        ? [toolPath('dockerd'), '--host', url, '--data-root', storage, ...dockerOptions]
        : [toolPath('podman'), '--root', storage, 'system', 'service', '--time=0', url];
    const env = { CONTAINERS_CONF: this.host.write('containers.conf', podmanSettings) };
    this.#engine = this.host.start(['sh', '-c', inCgroup, 'sh', ...command], { env });
    await waitFor(() => this.docker('ps'), { what: this.name, everyMs: 200 });
  }

  /** Docker stops its containers too. Podman's containers keep running. */
  async stop(): Promise<void> {
    await this.#engine?.stop();
  }

  /** Runs a command whose Docker clients use this engine. */
  run(...command: readonly string[]): Promise<string> {
    return this.host.run('env', `DOCKER_HOST=unix://${this.socket}`, ...command);
  }

  docker(...args: readonly string[]): Promise<string> {
    return this.run('docker', ...args);
  }

  compose(...args: readonly string[]): Promise<string> {
    return this.run(toolPath('docker-compose'), ...args);
  }

  /**
   * Calls each port of the host in the range from which the engines choose, without asking the engine or the registry.
   * Each container responds with the name of its service. Returns sorted lines such as `web 10.0.0.1:32768`.
   */
  async answering(): Promise<string[]> {
    const ports = new Set((await this.host.run('ss', '-Hltn', 'sport >= 32768')).match(/(?<=:)\d{5}/g));
    const calls = [...ports].map(async (port) => {
      const target = `${this.host.address}:${port}`;
      const { status, text } = await this.host.request('GET', `http://${target}/`, undefined, 1);
      return status === 200 ? [`${text.trim()} ${target}`] : [];
    });
    return (await Promise.all(calls)).flat().sort();
  }
}
