import { join } from 'node:path';
import type { Explanation } from '../../../src/shared/model/causes/explanation.ts';
import { fastProgram } from '../../harness/cluster.ts';
import { projectDirectory } from '../../harness/python.ts';
import { waitFor } from '../../harness/wait-for.ts';
import type { Daemon, Host } from '../host-agent/network.ts';

const fileOf = (name: string): string => join(import.meta.dirname, name);
const instanceAt = (port: number): string[] => [process.execPath, fileOf('instance.mjs'), String(port)];
const urlOf = ({ address }: Host): string => `http://${address}:8500`;
const patience = { timeoutMs: 90_000, everyMs: 500 };

/** Starts instances and callers, and asks the members. All instances run on one host. */
export class Stage {
  readonly #members: readonly Host[];
  readonly #apps: Host;
  readonly #env: Readonly<Record<string, string>>;

  constructor(members: readonly Host[], apps: Host) {
    this.#members = members;
    this.#apps = apps;
    this.#env = {
      MANIFEST_URL: members.map(urlOf).join(),
      PYTHONPATH: join(projectDirectory, 'clients/python/src'),
    };
  }

  listen(port: number): Daemon {
    return this.#apps.start(instanceAt(port));
  }

  /** The lease outlasts the test. */
  async register(name: string, id: string, port: number): Promise<void> {
    const ttl = { heartbeat_interval: 100, unhealthy_after: 300, remove_after: 600 };
    const body = { name, id, version: '1.0.0', ttl, interfaces: { REST: `http://${this.#apps.address}:${port}` } };
    const request = ['-H', 'content-type: application/json', '-d', JSON.stringify(body)];
    const send = () => this.#apps.run('curl', '-fsS', ...request, `${urlOf(this.#members[0] as Host)}/v1/services`);
    await waitFor(send, { ...patience, what: `the registration of ${id}` });
  }

  /** Runs an instance under `register --keep-alive`. */
  wrap(name: string, id: string, port: number): Daemon {
    const at = `${this.#apps.address}:${port}`;
    const flags = ['--id', id, '--version', '1.0.0', '--interface', `REST=http://${at}`, '--ready-at', at];
    const command = [process.execPath, fastProgram(), 'register', name, ...flags, '--keep-alive', '--'];
    return this.#apps.start([...command, ...instanceAt(port)], { env: this.#env });
  }

  /** The signal reaches the instance, and not its wrapper. */
  async signal({ output }: Daemon, signal: 'STOP' | 'CONT' | 'USR2'): Promise<void> {
    await this.#apps.run('sh', '-c', `kill -${signal} ${/listening as (\d+)/.exec(output)?.[1]}`);
  }

  call(host: Host, client: 'TypeScript' | 'Python', name: string, services: readonly string[]): Daemon {
    const python = [process.env.PYTHON ?? 'python3', '-uB', fileOf('caller.py')];
    const program = client === 'Python' ? python : [process.execPath, fileOf('caller.mjs')];
    return host.start([...program, name, ...services], { env: this.#env });
  }

  /** Returns the explanation of each member. */
  async why(service: string): Promise<Explanation[]> {
    const urls = this.#members.map((member) => `${urlOf(member)}/v1/why/${service}`);
    const lines = (await this.#apps.run('curl', '-fsS', '--fail-early', '-w', '\n', ...urls)).split('\n');
    return lines.filter(Boolean).map((line) => JSON.parse(line));
  }

  /** Waits until the explanations of all members meet the condition, and returns the seconds that this took. */
  async untilAll(service: string, holds: (why: Explanation) => boolean): Promise<number> {
    const startMs = performance.now();
    const look = async (): Promise<number> => {
      const other = (await this.why(service)).find((why) => !holds(why));
      if (other) throw new Error(JSON.stringify(other));
      return Math.round(performance.now() - startMs) / 1_000;
    };
    return waitFor(look, { ...patience, what: `another explanation of ${service}` });
  }
}
