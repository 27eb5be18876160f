/** The hosts and the programs of an installation. Each program has a name, and starts from the files of a release. */

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { adminTokenOf } from '../../../../src/server/api/access/secrets.ts';
import { clusterSecret, fastProgram, memberFlags, patientRequests } from '../../../harness/cluster.ts';
import { projectDirectory } from '../../../harness/python.ts';
import type { RestAnswer } from '../../../harness/rest.ts';
import { v8Flags } from '../../../harness/v8-flags.ts';
import { type Daemon, type Host, Network } from '../../host-agent/network.ts';
import { temporaryDirectory } from '../../programs/program.ts';
import { programOf } from '../packages.ts';

export type Release = 'old' | 'new';
export type Variables = Readonly<Record<string, string>>;

export const memberNames = ['a', 'b', 'c'] as const;
export type MemberName = (typeof memberNames)[number];

/** The programs in production connect to the members, those in staging to their agent, and the preview to its gateway. */
export const environmentOf = { production: 'production', staging: 'staging', preview: 'pr-7-on-staging' } as const;
export type Place = keyof typeof environmentOf;

/** The host `origins` has a Consul, another region, and the syncs that copy them. */
const hostNames = [...memberNames, 'production', 'staging', 'preview', 'origins', 'operator'] as const;
export type HostName = (typeof hostNames)[number];

export const ttl = { heartbeat_interval: 4, unhealthy_after: 20, remove_after: 120 };

/** An open cluster has these tokens too, but its programs send none. */
const rightsOf = {
  production: { write: ['*'] },
  preview: { write: ['*'], environments: [environmentOf.preview] },
  'production-agent': { write: ['*'], node: 'production', write_keys: ['written/'] },
  'staging-agent': { write: ['*'], node: 'staging', write_keys: ['written/'] },
  syncs: { write: ['*'], sources: ['consul', 'abroad'] },
  reader: { write: [] },
  staging: { write: ['*'], environments: ['staging'] },
} as const;

export class Installation {
  readonly isSecured: boolean;
  readonly hosts: Readonly<Record<HostName, Host>>;
  readonly #directory = temporaryDirectory();
  readonly journal = join(this.#directory, 'journal');
  readonly caFile = join(this.#directory, 'ca.pem');
  readonly tokens: Record<string, string> = { admin: adminTokenOf(clusterSecret) };
  readonly #roots: Readonly<Record<Release, string>>;
  readonly #running = new Map<string, Daemon>();

  private constructor(isSecured: boolean, old: string, hosts: Record<HostName, Host>) {
    this.isSecured = isSecured;
    this.#roots = { old, new: projectDirectory };
    this.hosts = hosts;
    writeFileSync(this.journal, '');
  }

  /** @param old the directory of the release from which the installation is upgraded */
  static async open(isSecured: boolean, old: string): Promise<Installation> {
    const network = await Network.open();
    const hosts = await Promise.all(hostNames.map(async (name) => [name, await network.addHost(name)] as const));
    const installation = new Installation(isSecured, old, Object.fromEntries(hosts) as Record<HostName, Host>);
    const secret = { MANIFEST_CLUSTER_SECRET: clusterSecret };
    writeFileSync(installation.caFile, await installation.command('old', ['ca'], secret));
    return installation;
  }

  async createTokens(): Promise<void> {
    for (const [name, rights] of Object.entries(rightsOf))
      this.tokens[name] = (await this.send('POST', 'tokens', { name, ...rights })).token;
  }

  urlOf(member: MemberName): string {
    return `${this.isSecured ? 'https' : 'http'}://${this.hosts[member].address}:8500`;
  }

  /** Returns the variables with which a program reaches the members. */
  reach(token: keyof typeof rightsOf | 'admin'): Variables {
    return {
      MANIFEST_URL: memberNames.map((name) => this.urlOf(name)).join(),
      MANIFEST_ENDPOINTS: this.endpoints,
      ...(this.isSecured && { MANIFEST_CA_FILE: this.caFile }),
      ...this.#credentials(token),
    };
  }

  get endpoints(): string {
    return memberNames.map((name) => `${this.hosts[name].address}:8502`).join();
  }

  #credentials(token: string): Variables {
    if (!this.isSecured && token !== 'admin') return {};
    return { MANIFEST_AUTH_TOKEN_FILE: this.hosts.operator.write(`${token}.token`, this.tokens[token] ?? '') };
  }

  /** Sends a request as an admin, and returns the body of the response. */
  async send(method: string, path: string, body?: unknown, member: MemberName = 'a'): Promise<RestAnswer['body']> {
    const flags = ['-sS', '--fail', '-m', '30', '--cacert', this.caFile, '--oauth2-bearer', `${this.tokens.admin}`];
    const data = body === undefined ? [] : ['--json', JSON.stringify(body)];
    const url = `${this.urlOf(member)}/v1/${path}`;
    return JSON.parse(await this.hosts.operator.run('curl', ...flags, ...data, '-X', method, url));
  }

  commandLine(release: Release, words: readonly string[]): string[] {
    const flags = words[0] === 'serve' ? memberFlags : [];
    return [process.execPath, ...flags, release === 'old' ? programOf(this.#roots.old) : fastProgram(), ...words];
  }

  /** Runs a command of the operator, and returns its output. */
  command(release: Release, words: readonly string[], env = this.reach('admin')): Promise<string> {
    const variables = Object.entries(env).map((pair) => pair.join('='));
    return this.hosts.operator.run('env', ...variables, ...this.commandLine(release, words));
  }

  /** Stops the running program of this name, if there is one, and starts its successor. */
  async restart(name: string, host: HostName, command: readonly string[], env: Variables = {}): Promise<Daemon> {
    await this.stop(name);
    const daemon = this.hosts[host].start(command, { env });
    this.#running.set(name, daemon);
    return daemon;
  }

  async stop(name: string): Promise<void> {
    await this.#running.get(name)?.stop();
    this.#running.delete(name);
  }

  /** The names of the programs that have ended although nobody stopped them. */
  get ended(): string[] {
    return [...this.#running].flatMap(([name, { isRunning }]) => (isRunning ? [] : name));
  }

  restartMember(name: MemberName, release: Release): Promise<Daemon> {
    return this.restart(name, name, this.commandLine(release, ['serve', '--data-dir', 'data']), {
      ...patientRequests,
      MANIFEST_NODE_ID: name,
      MANIFEST_HOST: this.hosts[name].address,
      MANIFEST_PEERS: memberNames.map((each) => `${each}=${this.hosts[each].address}:8503`).join(),
      MANIFEST_CLUSTER_SECRET: clusterSecret,
      // Each release must also start from a snapshot.
      MANIFEST_SNAPSHOT_EVERY_ENTRIES: '200',
      ...(this.isSecured ? { MANIFEST_SECURE: 'true' } : { MANIFEST_ANONYMOUS: 'write' }),
    });
  }

  /** The host's `pg` has no environment in production. Its check probes the agent itself, so no database is needed. */
  restartAgent(host: 'production' | 'staging', release: Release): Promise<Daemon> {
    const meta = host === 'staging' ? { manifest_environment: 'staging' } : {};
    const service = { name: 'pg', port: 5432, meta, check: { tcp: '127.0.0.1:8500', interval: '2s' } };
    const file = this.hosts[host].write('agent.json', { service });
    const command = this.commandLine(release, ['agent', '--config-file', file, '--data-dir', 'agent']);
    const env = host === 'staging' ? { MANIFEST_ENVIRONMENT: host } : {};
    return this.restart(`${host}-agent`, host, command, { ...this.reach(`${host}-agent`), ...env });
  }

  restartGateway(release: Release): Promise<Daemon> {
    const words = ['gateway', '--endpoints', this.endpoints, ...(this.isSecured ? ['--ca', this.caFile] : [])];
    return this.restart('gateway', 'preview', this.commandLine(release, words));
  }

  /** Starts an instance of `billing`, and returns its name. The Python program in production has no environment. */
  async startBilling(host: Place, language: 'typescript' | 'python', release: Release): Promise<string> {
    const [name, root] = [`${host}-${language}-${release}`, this.#roots[release]];
    const client = join(root, 'dist/client', host === 'production' ? 'grpc/index.js' : 'index.js');
    const command =
      language === 'python'
        ? [process.env.PYTHON ?? 'python3', join(import.meta.dirname, 'billing.py')]
        : [process.execPath, ...v8Flags, join(import.meta.dirname, 'billing.mjs'), client];
    const connection = { production: this.reach('production'), staging: {}, preview: this.#credentials('preview') };
    await this.restart(name, host, command, {
      ...this.#journalVariables(name, host),
      ...connection[host],
      ...((host !== 'production' || language !== 'python') && { MANIFEST_ENVIRONMENT: environmentOf[host] }),
      TTL: JSON.stringify(ttl),
      PYTHONPATH: join(root, 'clients/python/src'),
    });
    return name;
  }

  /** Starts a program that was written for Consul, and returns its name. */
  async startUnchanged(host: 'production' | 'staging'): Promise<string> {
    const name = `${host}-unchanged`;
    const environmentAt = { [this.hosts.production.address]: 'production', [this.hosts.staging.address]: 'staging' };
    const command = [process.execPath, join(import.meta.dirname, 'unchanged.mjs'), JSON.stringify(environmentAt)];
    await this.restart(name, host, command, this.#journalVariables(name, host));
    return name;
  }

  #journalVariables(name: string, host: Place): Variables {
    return { JOURNAL: this.journal, PROGRAM: name, PROGRAM_ENVIRONMENT: environmentOf[host] };
  }
}
