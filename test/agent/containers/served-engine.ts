import { once } from 'node:events';
import { createServer, type ServerResponse } from 'node:http';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import type { InspectedContainer, Labels } from '../../../src/agent/containers/engine.ts';
import { temporaryDirectory } from '../forward/bench.ts';

/** The bindings of each port, such as `{ '80/tcp': ['0.0.0.0 8080'] }`. */
export type Published = Readonly<Record<string, readonly string[] | null>>;

export function running(name: string, Labels: Labels, ports: Published = {}, config: object = {}): InspectedContainer {
  const bindingOf = (text: string) => ({ HostIp: text.split(' ')[0] ?? '', HostPort: text.split(' ')[1] ?? '' });
  return {
    Id: `id-${name}`,
    Name: `/${name}`,
    State: { Status: 'running', Running: true },
    Config: { Image: 'shop/web', Labels, Env: null, ...config },
    NetworkSettings: {
      Ports: Object.fromEntries(Object.entries(ports).map(([port, bound]) => [port, bound?.map(bindingOf) ?? null])),
      Networks: { shop_back: { IPAddress: '172.18.0.2' } },
    },
  };
}

export function composed(service: string, dependsOn = '', project = 'shop'): Labels {
  return {
    'com.docker.compose.project': project,
    'com.docker.compose.service': service,
    'com.docker.compose.depends_on': dependsOn,
  };
}

export interface ServedEngine {
  readonly address: string;
  /** The method and the path of each request. */
  readonly requests: string[];
  /** The responses by their path, which has no version and no query. */
  readonly routes: Map<string, (response: ServerResponse) => void>;
}

/** Serves these containers on a Unix socket, or on a port of loopback, until the test ends. */
export async function serveEngine(
  containers: readonly InspectedContainer[] = [],
  overTcp = false,
): Promise<ServedEngine> {
  const listed = containers.map(({ Id, Name, State, Config }) => ({
    Id,
    Names: [Name],
    State: State.Status,
    Labels: Config?.Labels,
    Command: 'serve --password hunter2',
  }));
  const requests: string[] = [];
  const routes: ServedEngine['routes'] = new Map();
  routes.set('/_ping', (response) => response.setHeader('Api-Version', '1.41').end('OK'));
  routes.set('/events', (response) => response.flushHeaders());
  routes.set('/containers/json', (response) => response.end(JSON.stringify(listed)));
  for (const each of containers)
    routes.set(`/containers/${each.Id}/json`, (response) => response.end(JSON.stringify(each)));
  const server = createServer(({ method, url = '' }, response) => {
    requests.push(`${method} ${url}`);
    const route = routes.get(url.replace(/^\/v[\d.]+|\?.*/g, ''));
    if (route) route(response);
    else response.writeHead(404).end();
  });
  await once(
    server.listen(overTcp ? { host: '127.0.0.1', port: 0 } : { path: join(temporaryDirectory(), 'engine') }),
    'listening',
  );
  onTestFinished(() => server.close().closeAllConnections());
  const bound = server.address();
  return { address: typeof bound === 'string' ? bound : `tcp://127.0.0.1:${bound?.port}`, requests, routes };
}
