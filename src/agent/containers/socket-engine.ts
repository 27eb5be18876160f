import { type ClientRequest, get, type IncomingMessage } from 'node:http';
import { resolve } from 'node:path';
import { errorText } from '../../shared/base/text/error-text.ts';
import { endpointOf } from '../../shared/replicated/endpoints.ts';
import { readJson } from '../json.ts';
import type { Engine, EngineEvent, InspectedContainer, ListedContainer } from './engine.ts';
import { keptVariables } from './registrator.ts';

export interface SocketEngineOptions {
  /** Whether inspections keep registrator's variables. They never keep the value of an unknown variable. */
  readonly readsVariables?: boolean | undefined;
  /** The time for a whole response, or for the beginning of the events. */
  readonly timeoutMs?: number;
}

const maxResponseBytes = 16 * 1_024 * 1_024;
const maxEventCharacters = 1_024 * 1_024;
const eventsPath = `/events?filters=${encodeURIComponent('{"type":["container","network"]}')}`;

const hints: Readonly<Record<string, string>> = {
  ENOENT: 'The socket does not exist. Start the engine, or correct --containers.',
  ECONNREFUSED: 'Nothing listens there. Start the engine, or correct --containers.',
  EACCES: "The agent's user may not open the socket. Give it that right, or use a proxy that allows only reads.",
};

/** Reads Docker or Podman through its Unix socket, or through a filtering proxy. It can send only GET requests. */
export class SocketEngine implements Engine {
  isPodman = false;
  readonly #address: string;
  readonly #target: { readonly socketPath: string } | { readonly host: string; readonly port: number };
  readonly #options: SocketEngineOptions;
  /** The beginning of each path, such as `/v1.41`. A failure clears it, because the engine may have been upgraded. */
  #prefix: string | null = null;

  /** @param address a path, `unix://PATH` or `tcp://HOST:PORT` @throws if the address has another form */
  constructor(address: string, options: SocketEngineOptions = {}) {
    const socketPath = address.replace(/^unix:\/\//, '');
    const endpoint = /^(tcp|http):\/\/[^/@?#]+\/?$/.test(address) ? endpointOf(address) : null;
    if (!endpoint && (socketPath === '' || socketPath.includes('://'))) {
      throw new Error('use the path of a socket, such as /var/run/docker.sock, or tcp://HOST:PORT for a proxy');
    }
    this.#address = address;
    // Node.js would take a relative path of digits for a port.
    this.#target = endpoint ?? { socketPath: resolve(socketPath) };
    this.#options = options;
  }

  list(signal: AbortSignal): Promise<readonly ListedContainer[]> {
    return this.#read('/containers/json?all=1', signal, async (response) => {
      const listed = await readBody(response);
      if (!Array.isArray(listed) || !listed.every(hasId)) throw notAnEngine();
      return listed.map(
        ({ Id, Names, Labels, State, Status }: ListedContainer) =>
          ({ Id, Names, Labels, State, Status }) as ListedContainer,
      );
    });
  }

  inspect(id: string, signal: AbortSignal): Promise<InspectedContainer | null> {
    return this.#read(`/containers/${encodeURIComponent(id)}/json`, signal, async (response) => {
      if (response.statusCode === 404) {
        response.destroy();
        return null;
      }
      const container = (await readBody(response)) as InspectedContainer;
      if (!hasId(container) || typeof container.Name !== 'string' || !container.State) throw notAnEngine();
      return neededPartsOf(container, this.#options.readsVariables ?? false);
    });
  }

  events(signal: AbortSignal): Promise<AsyncIterable<EngineEvent>> {
    this.#prefix = null;
    return this.#read(eventsPath, signal, async (response) => {
      requireSuccess(response);
      return this.#eventsIn(response);
    });
  }

  async *#eventsIn(response: IncomingMessage): AsyncGenerator<EngineEvent, void> {
    let rest = '';
    try {
      for await (const chunk of response.setEncoding('utf8')) {
        const lines = (rest + chunk).split('\n');
        rest = lines.pop() ?? '';
        for (const line of lines) {
          const event = line.trim() === '' ? null : (parsed(line) as EngineEvent | null);
          // Each run of a health check makes three such events, which quote its command.
          if (event && !event.Action?.startsWith('exec')) yield event;
        }
        if (rest.length > maxEventCharacters) throw new Error('An event is larger than 1 MiB.');
      }
    } catch (error) {
      throw this.#failure(error);
    }
  }

  async #read<T>(path: string, signal: AbortSignal, use: (response: IncomingMessage) => Promise<T>): Promise<T> {
    const { timeoutMs = 10_000 } = this.#options;
    let request: ClientRequest | undefined;
    let late: Error | undefined;
    const send = (to: string) =>
      new Promise<IncomingMessage>((respond, reject) => {
        request = get({ ...this.#target, path: to, agent: false, signal }, respond).on('error', reject);
      });
    const timer = setTimeout(() => {
      late = new Error(`It did not respond within ${timeoutMs / 1_000} s.`);
      request?.destroy(late);
    }, timeoutMs);
    try {
      this.#prefix ??= prefixIn((await send('/_ping')).destroy());
      const response = await send(this.#prefix + path);
      this.isPodman ||= 'libpod-api-version' in response.headers;
      return await use(response);
    } catch (error) {
      request?.destroy();
      throw this.#failure(late ?? error);
    } finally {
      clearTimeout(timer);
    }
  }

  #failure(error: unknown): Error {
    this.#prefix = null;
    const cause = hints[(error as NodeJS.ErrnoException).code ?? ''] ?? errorText(error);
    return new Error(`Cannot read the container engine at ${this.#address}. ${cause}`);
  }
}

/** Uses the engine's own version, because engines drop old ones. Without a version, an engine chooses that one too. */
function prefixIn({ headers }: IncomingMessage): string {
  const version = String(headers['api-version']);
  return /^\d+\.\d+$/.test(version) ? `/v${version}` : '';
}

function requireSuccess({ statusCode = 0 }: IncomingMessage): void {
  if (statusCode === 200) return;
  const fix =
    statusCode < 500 ? 'A proxy must allow GET for /_ping, /containers and /events.' : "See the engine's log.";
  throw new Error(`It responded with status ${statusCode}. ${fix}`);
}

async function readBody(response: IncomingMessage): Promise<unknown> {
  requireSuccess(response);
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of response as AsyncIterable<Buffer>) {
    bytes += chunk.length;
    if (bytes > maxResponseBytes) throw new Error('Its response is larger than 16 MiB. Remove unused containers.');
    chunks.push(chunk);
  }
  return parsed(Buffer.concat(chunks).toString());
}

function parsed(text: string): unknown {
  const value = readJson(text);
  if (value === undefined) throw notAnEngine();
  return value;
}

function notAnEngine(): Error {
  return new Error('Its response is not that of Docker or Podman. Correct --containers.');
}

function hasId(value: unknown): boolean {
  return typeof (value as ListedContainer | null)?.Id === 'string';
}

/** Secrets are not only in `Env`: commands have them too, and Podman repeats each variable in `CreateCommand`. */
function neededPartsOf(container: InspectedContainer, readsVariables: boolean): InspectedContainer {
  const { Id, Name, State, RestartCount, Config, HostConfig, NetworkSettings } = container;
  const { Image, Labels, Env, ExposedPorts, StopSignal, StopTimeout } = Config ?? {};
  const known = readsVariables ? keptVariables(Env ?? []) : [];
  return {
    Id,
    Name,
    State,
    RestartCount,
    Config: { Image, Labels, Env: known, ExposedPorts, StopSignal, StopTimeout },
    HostConfig: { NetworkMode: HostConfig?.NetworkMode },
    NetworkSettings: { Ports: NetworkSettings?.Ports, Networks: NetworkSettings?.Networks },
  } as InspectedContainer;
}
