import { createHash } from 'node:crypto';
import { environments, nodes, Values } from './values.ts';

export interface Request {
  readonly method: string;
  readonly path: string;
  readonly body?: unknown;
  readonly idempotencyKey?: string | undefined;
}

/** The fields of responses that later requests refer to. */
export interface Reply {
  readonly name?: string;
  readonly id?: string;
  readonly ID?: string;
  readonly lease_id?: number;
  readonly leader_token?: number;
  readonly invitation?: string;
}

/** Resolves to `null` if the member has refused the request. */
export type Send = (kind: string, request: Request) => Promise<Reply | null>;

export interface Listed {
  readonly name: string;
  readonly id: string;
  readonly lease_id: number;
}

/** Encodes a lone surrogate as the replacement character, as a client would. */
const inUrl = (text: string) => encodeURIComponent(Buffer.from(text).toString());

/** Sends random writes and reads. They aim at few names and at listed instances, so that they meet each other's effects. */
export class RandomRequests {
  readonly values: Values;
  readonly #send: Send;
  readonly #listed: () => readonly Listed[];
  readonly #sessions: string[] = [];

  /** Each action appears as often as its weight says. */
  readonly #actions = (
    [
      [12, this.#register],
      [6, this.#registerAgain],
      [10, this.#update],
      [8, this.#deregister],
      [2, this.#shortLives],
      [3, this.#heartbeat],
      [7, this.#drain],
      [3, this.#drainNode],
      [3, this.#expect],
      [2, this.#reportCalls],
      [8, this.#host],
      [4, this.#consulAgent],
      [4, this.#consulCatalog],
      [4, this.#source],
      [4, this.#key],
      [2, this.#session],
      [3, this.#lock],
      [1, this.#token],
      [1, this.#enrol],
      [2, this.#read],
      [8, this.#lookUp],
    ] as const
  ).flatMap(([weight, action]) => Array.from({ length: weight }, () => action));

  constructor(seed: number, send: Send, listed: () => readonly Listed[]) {
    this.values = new Values(seed);
    this.#send = send;
    this.#listed = listed;
  }

  /** Sends one request, or a few that belong together. */
  async next(): Promise<void> {
    await this.values.pick(this.#actions).call(this, this.values);
  }

  #call(kind: string, method: string, path: string, body?: unknown): Promise<Reply | null> {
    const idempotencyKey = this.values.maybe(10, this.values.fresh('k'.repeat(50)));
    return this.#send(kind, { method, path: `/v1${path}`, body, idempotencyKey });
  }

  #target(v: Values): Listed {
    const listed = this.#listed();
    const name = v.pick(['manifest-agent', 'billing', null, null]);
    const preferred = listed.filter((each) => each.name === name);
    if (listed.length === 0 || v.percent(5)) return { name: v.serviceName(), id: v.instanceId(), lease_id: 1 };
    return v.pick(preferred.length > 0 ? preferred : listed);
  }

  #path(v: Values): string {
    const { name, id } = this.#target(v);
    return `/services/${name}/${id}`;
  }

  #record(v: Values, { name, id } = { name: v.serviceName(), id: v.instanceId() }) {
    return { name, id, version: v.version(), interfaces: v.interfaces(), metadata: v.metadata() };
  }

  #terms(v: Values): object {
    if (v.percent(15)) return { permanent: true };
    if (v.percent(10)) return { checks: [{ type: 'ttl', id: v.maybe(50, 'serfHealth', v.long(400)) }], ttl: v.ttl() };
    return { ttl: v.maybe(70, v.ttl()), ...(v.percent(15) && { candidate: true, confirms_handover: v.percent(50) }) };
  }

  async #register(v: Values): Promise<void> {
    await this.#call('register', 'POST', '/services', { ...this.#record(v), ...this.#terms(v) });
  }

  async #registerAgain(v: Values): Promise<void> {
    await this.#call('register again', 'POST', '/services', { ...this.#record(v, this.#target(v)), ...this.#terms(v) });
  }

  async #update(v: Values): Promise<void> {
    await this.#call('update', 'PATCH', this.#path(v), {
      version: v.maybe(20, v.version()),
      interfaces: v.maybe(20, v.interfaces()),
      metadata: v.percent(10) ? null : v.metadata(35),
    });
  }

  async #deregister(v: Values, path = this.#path(v)): Promise<void> {
    const reason = v.maybe(40, 'exit code 1', 'signal SIGKILL', 'exit code 0', v.text(150));
    await this.#call('deregister', 'DELETE', reason ? `${path}?reason=${inUrl(reason)}` : path);
  }

  /** Services with new names and the longest values come and go. The quotas count nothing of what they leave behind. */
  async #shortLives(v: Values): Promise<void> {
    const key = v.pick(['manifest_node', 'manifest_node', 'manifest_owner_node', 'node_address', 'min_up', 'other']);
    for (let left = 1 + v.below(12); left > 0; left--) {
      const record = this.#record(v, { name: v.fresh('short'), id: v.instanceId() });
      const body = { ...record, metadata: { [key]: v.long(7_500) }, ttl: v.ttl() };
      if (!(await this.#call('register for a short life', 'POST', '/services', body))) continue;
      const path = `/services/${record.name}/${record.id}`;
      if (v.percent(25)) await this.#drain(v, path);
      if (v.percent(80)) await this.#deregister(v, path);
    }
  }

  async #heartbeat(v: Values): Promise<void> {
    if (v.percent(40)) await this.#call('heartbeat', 'PUT', `${this.#path(v)}/heartbeat`);
    else if (v.percent(30)) await this.#resign(v);
    else
      await this.#call('heartbeats', 'POST', '/heartbeats', {
        instances: [this.#target(v), ...v.some(30, () => this.#target(v))],
      });
  }

  async #resign(v: Values): Promise<void> {
    const record = this.#record(v);
    const reply = await this.#call('register', 'POST', '/services', {
      ...record,
      candidate: true,
      confirms_handover: v.percent(50),
    });
    await this.#call('resign', 'POST', `/services/${record.name}/${record.id}/resign`, {
      leader_token: reply?.leader_token ?? 1,
      stopped: v.maybe(30, true),
    });
  }

  #drainTerms(v: Values): object {
    if (v.percent(25)) return { draining: false };
    const restart = v.maybe(50, true);
    const run = {
      id: v.pick(['run-1', 'r'.repeat(64)]),
      step: 'begin',
      due_in: v.pick([0, 5, 600]),
      hold: v.pick([1, 60]),
    };
    const guard = v.percent(60) ? { force: true } : { min_up: v.maybe(50, 0, 1, 1e9) };
    return { draining: true, reason: v.maybe(50, v.text(190)), restart, run: restart && v.maybe(40, run), ...guard };
  }

  async #drain(v: Values, path = this.#path(v)): Promise<void> {
    const body = v.percent(10) ? { weight: v.pick([1, 65_535]) } : this.#drainTerms(v);
    await this.#call('drain', 'PATCH', `${path}/maintenance`, body);
  }

  async #drainNode(v: Values): Promise<void> {
    const node = v.pick(nodes);
    if (v.percent(50)) await this.#host(v, node, true);
    await this.#call('drain a node', 'PATCH', `/nodes/${node}/maintenance`, this.#drainTerms(v));
  }

  async #expect(v: Values): Promise<void> {
    const body = { count: v.pick([0, 0, 1, 3, 1_000]), environment: v.maybe(30, ...environments) };
    await this.#call('expect', 'PUT', `/expectations/${v.pick(['billing', 'ledger', this.#target(v).name])}`, body);
  }

  async #reportCalls(v: Values): Promise<void> {
    const { name, id } = this.#target(v);
    const calls = v.pick([1, 40, Number.MAX_SAFE_INTEGER]);
    const instances = v.some(5, () => ({
      ...this.#target(v),
      calls,
      failures: calls,
      failure: v.pick(['503', 'timeout']),
    }));
    await this.#call('report calls', 'POST', '/call-reports', { caller: { name, id }, instances });
  }

  #consulService(v: Values) {
    const ID = v.percent(80) ? v.pick(['web', 'web-2', 'a']) : v.long(120);
    return {
      ID,
      Address: v.maybe(60, v.address()),
      Port: v.pick([0, 80, 81]),
      Tags: v.some(2, () => v.text(200)),
      Meta: v.meta(),
    };
  }

  #status(v: Values): string {
    return v.pick(['passing', 'passing', 'warning', 'critical']);
  }

  async #host(
    v: Values,
    name = v.percent(90) ? v.pick(nodes) : v.fresh('n'.repeat(240)),
    isOwn = v.percent(35),
  ): Promise<void> {
    const check = { id: 'check', name: v.text(100), notes: v.text(200), kind: v.pick(['http', 'ttl', 'script']) };
    const result = { status: this.#status(v), output: v.text(3_000), of_node: isOwn || v.percent(30) };
    const boot = v.below(3);
    const reply = await this.#call(isOwn ? 'host a node' : 'host a service', 'PUT', '/agent/hosted', {
      node: { name, address: `10.0.0.${1 + (name.length % 3)}`, meta: v.percent(30) ? v.meta() : {}, version: '0.5.0' },
      claim: v.maybe(50, { id: `${boot}`.repeat(32), previous: `${(boot + 1) % 3}`.repeat(32) }),
      service: isOwn ? null : { ...this.#consulService(v), Name: v.serviceName() },
      checks: v.percent(50)
        ? [{ ...check, ...result, interval: v.maybe(50, 1.0005), remove_after: v.maybe(30, 60.0005) }]
        : [],
      maintenance: v.maybe(25, null, v.text(190)),
    });
    if (reply && v.percent(25)) await this.#deregister(v, `/services/${reply.name}/${reply.id}`);
  }

  async #consulAgent(v: Values): Promise<void> {
    const service = this.#consulService(v);
    const Check = v.maybe(60, {
      TTL: v.pick(['10s', '2500500us']),
      Status: this.#status(v),
      DeregisterCriticalServiceAfter: v.maybe(50, '1m0.0005s'),
    });
    const Name = v.percent(15) ? v.long(100) : v.serviceName();
    if (!(await this.#call('Consul: register', 'PUT', '/agent/service/register', { ...service, Name, Check }))) return;
    const id = inUrl(service.ID);
    if (Check && v.percent(60))
      await this.#call('Consul: update a check', 'PUT', `/agent/check/update/service:${id}`, {
        Status: this.#status(v),
        Output: v.text(5_000),
      });
    if (v.percent(30))
      await this.#call(
        'Consul: maintenance',
        'PUT',
        `/agent/service/maintenance/${id}?enable=${v.percent(70)}&reason=${inUrl(v.text(3_000))}`,
      );
    if (v.percent(40)) await this.#call('Consul: deregister', 'PUT', `/agent/service/deregister/${id}`);
  }

  async #consulCatalog(v: Values): Promise<void> {
    const Node = v.pick([...nodes, 'external-1', 'external-2', 'external-2', v.fresh('e'.repeat(240))]);
    const Service = v.maybe(70, { ...this.#consulService(v), Service: v.serviceName() });
    const Check = v.maybe(40, {
      CheckID: 'alive',
      Name: 'alive',
      Status: this.#status(v),
      Definition: { TCP: `${v.address()}:80`, Interval: '5s' },
    });
    await this.#call('Consul: catalog register', 'PUT', '/catalog/register', {
      Node,
      Address: v.address(),
      NodeMeta: v.meta(),
      Service,
      Check,
    });
    if (v.percent(35))
      await this.#call('Consul: catalog deregister', 'PUT', '/catalog/deregister', {
        Node,
        ServiceID: v.maybe(50, Service?.ID),
      });
  }

  async #source(v: Values): Promise<void> {
    const name = v.pick(['pods', 'pods', 'region']);
    const times = v.maybe(50, { takeover_after: 5, unknown_after: 10, remove_after: 30 });
    const opening = {
      kind: 'kubernetes',
      holder: v.text(190),
      holder_id: 'h'.repeat(16),
      remote: name === 'region',
      ...times,
    };
    const lease_id = (await this.#call('open a source', 'PUT', `/sources/${name}`, opening))?.lease_id;
    const key = () => ({ name: v.serviceName(), id: `${name}-${v.below(3)}` });
    const item = () => ({
      ...this.#record(v, key()),
      status: v.maybe(40, 'unhealthy', 'unknown'),
      draining: v.maybe(25, true),
    });
    const close = v.maybe(25, true);
    await this.#call('change a source', 'POST', `/sources/${name}/changes`, {
      lease_id,
      put: v.some(4, item),
      in_sync: v.maybe(60, true),
    });
    await this.#call('change a source', 'POST', `/sources/${name}/changes`, {
      lease_id,
      [v.pick(['remove', 'remove', 'doubt'])]: v.some(4, key),
      close,
    });
    if (close && v.percent(60)) await this.#call('delete a source', 'DELETE', `/sources/${name}`);
  }

  async #key(v: Values): Promise<void> {
    const key = v.percent(60) ? v.pick(['a', 'a/b', '😀']) : `a/${v.long(400)}`;
    const session = v.pick(this.#sessions);
    const query = v.pick([
      '',
      'cas=0',
      'flags=18446744073709551615',
      ...(session ? [`acquire=${session}`, `release=${session}`] : []),
    ]);
    if (v.percent(20))
      await this.#call('transaction', 'PUT', '/txn', [
        { KV: { Verb: 'set', Key: key, Value: 'AP8=' } },
        { KV: { Verb: v.pick(['get', 'delete']), Key: key } },
      ]);
    else await this.#call('put a key', 'PUT', `/kv/${inUrl(key)}?${query}`, v.odd());
    if (v.percent(40)) await this.#call('delete keys', 'DELETE', `/kv/${v.percent(20) ? 'a?recurse' : inUrl(key)}`);
  }

  async #session(v: Values): Promise<void> {
    const terms = {
      TTL: v.maybe(70, '10s', '10.0005s', '24h'),
      LockDelay: v.maybe<string | number>(60, '0s', '1500500us', 7),
      Behavior: v.maybe(40, 'delete'),
      Checks: v.maybe(60, []),
    };
    const id = (
      await this.#call('create a session', 'PUT', '/session/create', {
        Name: v.text(5_000),
        Node: v.maybe(20, ...nodes),
        ...terms,
      })
    )?.ID;
    if (!id) return;
    await this.#call('put a key', 'PUT', `/kv/${inUrl(v.long(200))}?acquire=${id}`, 'held');
    if (this.#sessions.push(id) > 2)
      await this.#call('destroy a session', 'PUT', `/session/destroy/${this.#sessions.shift()}`);
  }

  async #lock(v: Values): Promise<void> {
    const lock = `/locks/${v.serviceName()}`;
    const claim = `${lock}/claims/${v.fresh('claim-of-the-test')}`;
    const environment = v.maybe(30, ...environments);
    await this.#call('claim a lock', 'PUT', claim, {
      environment,
      owner: v.text(190),
      ttl: v.pick([2, 60, 3_600]),
      queue: v.percent(70),
    });
    if (v.percent(30)) await this.#call('release a lock', 'DELETE', claim);
    else if (v.percent(35)) await this.#call('revoke a lock', 'POST', `${lock}/revoke`, { environment });
  }

  async #token(v: Values): Promise<void> {
    const name = v.fresh('token');
    const rights = { write: [v.pick(['*', 'manifest*', 'billing'])], write_keys: v.maybe(50, [v.long(250)]) };
    await this.#call('create a token', 'POST', '/tokens', { name, ...rights, valid_seconds: v.maybe(50, 1, 3_600) });
    if (v.percent(60))
      await this.#call('update a token', 'PATCH', `/tokens/${name}`, {
        add_write: ['ledger'],
        environments: v.maybe(50, null, ['staging']),
      });
    if (v.percent(60)) await this.#call('delete a token', 'DELETE', `/tokens/${name}`);
  }

  async #enrol(v: Values): Promise<void> {
    const invitation = await this.#call('invite nodes', 'POST', '/node-invitations', {
      nodes: '*',
      write: ['billing'],
      valid_seconds: v.pick([5, 3_600]),
    });
    const node = v.pick([...nodes, v.fresh('host')]);
    const token_hash = createHash('sha256').update(v.fresh('token')).digest('hex');
    await this.#call('enrol a node', 'POST', '/enrolments', {
      secret: invitation?.invitation?.split('.').at(-1),
      node,
      token_hash,
    });
    if (v.percent(70)) await this.#call('remove a node', 'DELETE', `/nodes/${node}`);
  }

  /** Reports read the rosters, and reads fill the caches of the state. */
  async #read(v: Values): Promise<void> {
    const { name } = this.#target(v);
    await this.#call(
      'read',
      'GET',
      v.pick(['/overview', '/services', `/services/${name}`, `/health/service/${name}`, '/catalog/nodes']),
    );
  }

  /** A member caches the responses to most of these lookups, and each of them is new. */
  async #lookUp(v: Values): Promise<void> {
    const [name, tag] = [v.pick([this.#target(v).name, v.fresh('missing')]), v.fresh('tag')];
    const filter = inUrl(`"${tag}" not in Service.Tags`);
    const paths = [
      `/health/service/${name}?filter=${filter}`,
      `/health/checks/${name}?node-meta=rack:${tag}`,
      `/catalog/service/${name}?tag=${tag}`,
      `/catalog/services?node-meta=rack:${tag}`,
      `/services/${name}/instances?version=${inUrl(`>=0.0.0-${tag}`)}`,
      `/history?service=${name}`,
    ];
    await this.#call('look up', 'GET', v.pick(paths));
  }
}
