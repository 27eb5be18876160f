import http from 'node:http';
import https from 'node:https';
import type { Duplex } from 'node:stream';
import { parseProxy, proxyFailure, proxyFor } from '../shared/base/https-proxy.ts';
import { endpointText } from '../shared/replicated/endpoints.ts';

const tunnelTimeoutMs = 10_000;

/** Returns an agent that keeps its connections to an origin open, and honours `HTTPS_PROXY` and `NO_PROXY`. */
export function agentFor(origin: string): http.Agent {
  const url = new URL(origin);
  if (url.protocol !== 'https:') return new http.Agent({ keepAlive: true });
  const proxy = proxyFor(url, process.env);
  return proxy === null ? new https.Agent({ keepAlive: true }) : new TunnelAgent(proxy);
}

/** The proxy only opens a tunnel, so the certificate of the origin is checked as without a proxy. */
class TunnelAgent extends https.Agent {
  readonly #proxy: string;

  constructor(proxy: string) {
    super({ keepAlive: true });
    this.#proxy = proxy;
  }

  override createConnection(
    options: https.RequestOptions,
    done?: (error: Error | null, socket: Duplex) => void,
  ): undefined {
    this.#openTunnel(endpointText({ host: options.host ?? '', port: Number(options.port) }))
      .then((socket) => super.createConnection({ ...options, socket } as https.RequestOptions) as Duplex)
      .then(
        (secured) => done?.(null, secured),
        (error: unknown) => done?.(proxyFailure(error), undefined as never),
      );
  }

  async #openTunnel(target: string): Promise<Duplex> {
    const { origin, username, password } = parseProxy(this.#proxy);
    const login = Buffer.from(decodeURIComponent(`${username}:${password}`)).toString('base64');
    const headers = { host: target, ...(username && { 'proxy-authorization': `Basic ${login}` }) };
    const client = new (await import('undici')).Client(origin);
    try {
      const signal = AbortSignal.timeout(tunnelTimeoutMs);
      const { statusCode, socket } = await client.connect({ path: target, headers, signal });
      if (statusCode === 200) return socket;
      socket.destroy();
      throw new Error(`it responded with status ${statusCode}`);
    } finally {
      await client.destroy();
    }
  }
}
