import { setImmediate } from 'node:timers/promises';
import { onTestFinished } from 'vitest';
import type { Body } from '../../../src/agent/config/agent-config.ts';
import type { ContainerOptions } from '../../../src/agent/containers/follower.ts';
import { type MemberLink, type MemberRequest, NoMemberError } from '../../../src/agent/member-link.ts';
import type { Probe } from '../../../src/agent/services/check-runner.ts';
import type { HostConfig } from '../../../src/agent/services/host.ts';
import { HostServices } from '../../../src/agent/services/host-services.ts';
import { DiskStore } from '../../../src/agent/services/store.ts';
import type { Environment } from '../../../src/shared/replicated/records.ts';
import { adminToken, ask, connectionPool, type Secured, temporaryDirectory } from '../../server/security/secured.ts';
import { ManualTime } from './manual-time.ts';

export const inFile = (body: Body, token?: string) => ({
  ...{ file: 'web.json', line: 3, id: String(body.ID ?? body.Name), name: String(body.Name), body },
  ...(token && { token }),
});

let nodes = 0;

/** A real `HostServices` with a real data directory, whose link leads to a real member until the test breaks it. */
export class TestHost {
  readonly time = new ManualTime();
  readonly directory = temporaryDirectory();
  readonly sent: MemberRequest[] = [];
  readonly warnings: string[] = [];
  readonly #pending = new Set<Promise<unknown>>();
  readonly #pool = connectionPool();
  config: HostConfig;
  /** Without a member, no request gets a response. */
  member: Secured | null;
  /** Carries the requests in place of `member`. */
  relay: ((request: MemberRequest) => ReturnType<typeof ask>) | undefined;
  /** These requests wait until they are aborted. */
  hangs: (request: MemberRequest) => boolean = () => false;
  /** The members respond as those of a release without host agents. */
  isUnsupported = false;
  isRebooted = false;
  /** The address of the machine, if it is not that of the configuration. `null` stands for none. */
  address: string | null | undefined;
  containers: ContainerOptions | undefined;
  environment: Environment | undefined;
  probe: Probe | undefined;
  services!: HostServices;

  constructor(member: Secured | null, config: Partial<HostConfig> = {}) {
    this.member = member;
    const node = { nodeName: `host-${++nodes}`, address: '10.0.0.7', nodeMeta: { rack: 'a' }, datacenter: null };
    this.config = {
      ...node,
      tokens: { default: adminToken },
      allowsScripts: false,
      services: [],
      checks: [],
      ...config,
    };
    onTestFinished(async () => {
      await this.services?.stop();
      await this.settle();
      this.#pool.destroy();
      this.directory.remove();
    });
  }

  async start(): Promise<this> {
    const log = { info() {}, warn: (_: object, message: string) => void this.warnings.push(message) };
    const disk = new DiskStore(this.directory.path, log);
    this.services = new HostServices({
      ...{ link: this.#link, facilities: this.time, log, dataDirectory: this.directory.path, config: this.config },
      onReload: () => this.services.reload(this.config),
      onLeave() {},
      ...(this.probe && { probe: this.probe }),
      containers: this.containers,
      environment: this.environment,
      findAddress: async () => (this.address === undefined ? this.config.address : this.address),
      store: {
        origin: () => `${disk.origin()} ${this.isRebooted}`,
        open: () =>
          disk.open().then((opened) => (opened && this.isRebooted ? { ...opened, isSameBoot: false } : opened)),
        save: (saved) => disk.save(saved),
        confirm: () => disk.confirm(),
        close: () => disk.close(),
      },
    });
    await this.services.start();
    await this.settle();
    return this;
  }

  async restart(): Promise<void> {
    await this.services.stop();
    await this.start();
  }

  readonly #link: MemberLink = {
    call: async (request) => {
      const { method, path, token = this.config.tokens.agent ?? adminToken, body, signal } = request;
      this.sent.push(request);
      if (this.hangs(request)) await new Promise((resolve) => signal?.addEventListener('abort', resolve));
      if (!(this.member || this.relay) || signal?.aborted) throw new NoMemberError('The members are down.');
      if (this.isUnsupported) return { status: 501, headers: {}, body: 'Manifest does not support this endpoint.' };
      const asking =
        this.relay?.(request) ?? askUnpaused(this.member?.url + path, token || null, method, body, {}, this.#pool);
      this.#pending.add(asking);
      const response = await asking.finally(() => this.#pending.delete(asking));
      const text = typeof response.body === 'string' ? response.body : JSON.stringify(response.body);
      return { status: response.status ?? 0, headers: {}, body: text };
    },
  };

  readonly settle = async (): Promise<void> => {
    do await Promise.allSettled(this.#pending).then(() => setImmediate());
    while (this.#pending.size > 0);
  };

  pass(seconds: number): Promise<void> {
    return this.time.pass(seconds * 1_000, this.settle);
  }

  async send(method: string, target: string, body?: unknown, token?: string) {
    const { pathname: path, searchParams: query } = new URL(`http://agent/v1/agent/${target}`);
    const bytes = Buffer.from(typeof body === 'string' ? body : (JSON.stringify(body) ?? ''));
    const response = await this.services.handle({ method, path, query, token, body: bytes });
    if (!response) throw new Error(`The agent does not serve ${target}.`);
    return response;
  }

  async put(target: string, body?: unknown, token?: string): Promise<number> {
    return (await this.send('PUT', target, body, token)).status;
  }

  async get(target: string, token?: string) {
    return JSON.parse((await this.send('GET', target, undefined, token)).body);
  }

  async atMember(path: string) {
    return (await this.member?.ask(adminToken, 'GET', `/v1/${path}`))?.body;
  }

  /** Returns the ids of the services that the member has for this node. */
  async listed(): Promise<string[]> {
    return Object.keys(await this.atMember(`agent/services?hosted=${this.config.nodeName}`)).sort();
  }

  /** Returns the status of each check that the member has for this node. */
  async statuses(): Promise<Record<string, string>> {
    const checks: Record<string, string>[] = await this.atMember(`health/node/${this.config.nodeName}`);
    return Object.fromEntries(checks.map(({ CheckID, Status }) => [CheckID, Status]));
  }
}

/** A busy machine can stall the member in this process. It then refuses a write, and the host's virtual time must not see that. */
async function askUnpaused(...request: Parameters<typeof ask>): ReturnType<typeof ask> {
  for (;;) {
    const response = await ask(...request);
    if (!JSON.stringify(response.body)?.includes('This process was paused')) return response;
  }
}
