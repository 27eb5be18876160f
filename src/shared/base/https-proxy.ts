/** This file decides whether a request goes through the proxy in `HTTPS_PROXY`. */

import { isLoopback } from './loopback.ts';
import { inNetworks, isNetwork } from './networks.ts';
import { withoutBrackets } from './text/brackets.ts';
import { errorText } from './text/error-text.ts';

/** Returns the URL of the proxy for an address, or `null` for a direct connection. */
export function proxyFor({ protocol, hostname, port }: URL, environment: NodeJS.ProcessEnv): string | null {
  const proxy = (environment.https_proxy || environment.HTTPS_PROXY)?.trim();
  if (!proxy || protocol !== 'https:' || isLoopback(hostname)) return null;
  const exceptions = (environment.no_proxy || environment.NO_PROXY || '').toLowerCase().split(/[\s,]+/);
  if (exceptions.some((entry) => covers(entry, withoutBrackets(hostname), port || '443'))) return null;
  return proxy.includes('://') ? proxy : `http://${proxy}`;
}

/** The matcher of `undici` knows no CIDR ranges, with which Kubernetes clusters exempt their API server. */
function covers(entry: string, host: string, port: string): boolean {
  if (entry === '*') return true;
  const [, name = entry, onlyPort = port] = /^([^:]+|\[.*\]):(\d+)$/.exec(entry) ?? [];
  const pattern = withoutBrackets(name).replace(/^\*?\./, '');
  if (pattern === '' || onlyPort !== port) return false;
  if (isNetwork(pattern)) return inNetworks([pattern])(host);
  return !isNetwork(host) && `.${host}`.endsWith(`.${pattern}`);
}

/** @throws Error that does not quote the value, which can contain a password */
export function parseProxy(proxy: string): URL {
  const url = /^https?:/i.test(proxy) && URL.parse(proxy);
  if (!url) throw new Error('HTTPS_PROXY is not a URL such as http://proxy.example.com:3128');
  return url;
}

export function proxyFailure(error: unknown): Error {
  const reason = errorText(rootCauseOf(error));
  return new Error(`through the proxy in HTTPS_PROXY: ${reason}; to connect directly, add the host to NO_PROXY`);
}

function rootCauseOf(error: unknown): unknown {
  const { cause } = Object(error);
  return cause instanceof Error ? rootCauseOf(cause) : error;
}
