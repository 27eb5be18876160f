import http from 'node:http';
import https from 'node:https';
import { proxyFor, TunnelAgent } from '../shared/base/https-proxy.ts';

/** Returns an agent that keeps its connections to an origin open, and honours `HTTPS_PROXY` and `NO_PROXY`. */
export function agentFor(origin: string): http.Agent {
  const url = new URL(origin);
  if (url.protocol !== 'https:') return new http.Agent({ keepAlive: true });
  const proxy = proxyFor(url, process.env);
  return proxy === null ? new https.Agent({ keepAlive: true }) : new TunnelAgent(proxy);
}
