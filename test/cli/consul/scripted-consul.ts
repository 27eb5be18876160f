import { once } from 'node:events';
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { onTestFinished } from 'vitest';

export interface ListedInstance {
  readonly name: string;
  readonly node?: string;
  readonly address?: string;
  readonly port?: number;
  readonly meta?: Readonly<Record<string, string>>;
  /** The status of a TTL check. */
  readonly status?: string;
  readonly maintenance?: string;
  readonly createIndex?: number;
  readonly isNodeDown?: boolean;
}

export const filteredHeader = 'x-consul-results-filtered-by-acls';

export function entryOf({ name, node = 'n1', address = '192.0.2.1', port = 80, ...more }: ListedInstance) {
  const { meta = {}, status, maintenance, createIndex = 1, isNodeDown } = more;
  const Checks = [
    ...(isNodeDown ? [{ CheckID: 'serfHealth', ServiceID: '', Status: 'critical' }] : []),
    ...(status ? [{ CheckID: `ttl-${name}`, ServiceID: name, Type: 'ttl', Status: status }] : []),
    ...(maintenance
      ? [{ CheckID: `_service_maintenance:${name}`, ServiceID: name, Status: 'critical', Notes: maintenance }]
      : []),
  ];
  const Service = {
    ID: name,
    Service: name,
    Address: '',
    Port: port,
    Tags: ['blue'],
    Meta: meta,
    CreateIndex: createIndex,
  };
  return { Node: { Node: node, Address: address }, Service, Checks };
}

/** Responds to the reads of an import and a sync as Consul does. A blocking query returns after a short time. */
export class ScriptedConsul {
  instances: ListedInstance[] = [];
  readonly keys = new Map<string, string>();
  /** The token may not read the services and the nodes with these names. */
  readonly hidden = new Set<string>();
  /** If this returns true, it has responded by itself. */
  intercept: (url: URL, response: ServerResponse) => boolean = () => false;
  url = '';
  #index = 0;

  static async start(server: Server = createServer(), scheme = 'http'): Promise<ScriptedConsul> {
    const consul = new ScriptedConsul();
    server.on('request', (request, response) => void consul.#respond(request, response));
    await once(server.listen(0, '127.0.0.1'), 'listening');
    consul.url = `${scheme}://127.0.0.1:${(server.address() as AddressInfo).port}`;
    onTestFinished(() => void server.close().closeAllConnections());
    return consul;
  }

  async #respond(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const url = new URL(request.url ?? '', 'http://consul');
    const sent = await text(request);
    if (this.intercept(url, response)) return;
    if (url.searchParams.has('index')) await new Promise((resolve) => setTimeout(resolve, 20));
    const [, area = '', name = ''] = /^\/v1\/([^/]+(?:\/[^/]*)?)\/?(.*)/.exec(decodeURI(url.pathname)) ?? [];
    const visible = (isMeant: (each: ListedInstance) => boolean) => {
      const all = this.instances.filter(isMeant);
      const shown = all.filter(({ name, node = 'n1' }) => !this.hidden.has(name) && !this.hidden.has(node));
      if (shown.length < all.length) response.setHeader(filteredHeader, 'true');
      return shown;
    };
    const byName = (list: readonly ListedInstance[]) => Object.fromEntries(list.map((each) => [each.name, []]));
    const bodies: Record<string, () => unknown> = {
      'catalog/datacenters': () => ['dc1'],
      'catalog/nodes': () => [],
      'health/state': () => [],
      'catalog/services': () => byName(visible(() => true)),
      'health/service': () => visible((each) => each.name === name).map(entryOf),
      'catalog/node': () => {
        const Services = byName(visible(({ node = 'n1' }) => node === name));
        return this.hidden.has(name) ? null : { Services };
      },
      'kv/': () => [...this.keys.keys()],
      txn: () => ({
        Results: (JSON.parse(sent) as { KV: { Key: string } }[]).map(({ KV: { Key } }) => ({
          KV: { Key, Value: btoa(this.keys.get(Key) ?? ''), Flags: 0 },
        })),
      }),
    };
    const body = bodies[area]?.();
    if (body === undefined) response.writeHead(404).end();
    else response.setHeader('x-consul-index', ++this.#index).end(JSON.stringify(body));
  }
}
