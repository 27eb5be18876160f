import { isIPv6 } from 'node:net';
import { isLoopback } from '../shared/base/loopback.ts';
import { withoutBrackets } from '../shared/base/text/brackets.ts';
import { errorText } from '../shared/base/text/error-text.ts';
import { endpointText } from '../shared/replicated/endpoints.ts';
import type { AgentLog } from './agent-log.ts';
import type { AgentConfig } from './config/agent-config.ts';
import { hasAddress } from './config/machine.ts';
import { StartError } from './start-error.ts';

export const isEveryInterface = (host: string): boolean => host === '0.0.0.0' || host === '::';

/** A machine without IPv6 refuses a listener with one of these codes. */
const withoutIpv6: ReadonlySet<string | undefined> = new Set(['EAFNOSUPPORT', 'EPROTONOSUPPORT', 'EADDRNOTAVAIL']);

/** `0.0.0.0` stands for both IP versions, as in Consul. A list that names IPv6 addresses gets only those. */
const impliesIpv6 = (hosts: readonly string[]): boolean =>
  hosts.includes('0.0.0.0') && !hosts.some((host) => isIPv6(host));

/** Returns how many listeners the agent opens at most. HTTPS counts as HTTP. */
export function listenersOf(
  config: AgentConfig,
  servesContainers = false,
): { readonly http: number; readonly dns: number } {
  const count = (hosts: readonly string[], port: number | null) =>
    port === null ? 0 : hosts.length + Number(impliesIpv6(hosts));
  return {
    http:
      count(config.httpAddresses, config.httpPort) +
      count(config.httpsAddresses, config.httpsPort) +
      Number(servesContainers),
    dns: count(config.dnsAddresses, config.dnsPort) + Number(servesContainers),
  };
}

/**
 * Listens on all addresses with one port.
 * @returns the port, or `null` if the listener is turned off
 * @throws StartError
 */
export async function listenOnAll(
  front: { listen(host: string, port: number, ipv6Only: boolean): Promise<number> },
  what: 'http' | 'https' | 'dns',
  hosts: readonly string[],
  wanted: number | null,
  log?: Pick<AgentLog, 'warn'>,
): Promise<number | null> {
  if (wanted === null) return null;
  let port = wanted;
  for (const host of hosts) {
    const listening = front.listen(host, port, false).catch((error: NodeJS.ErrnoException) => {
      if (host === '::' && withoutIpv6.has(error.code)) return front.listen('0.0.0.0', port, false);
      throw error;
    });
    port = await listening.catch((error: NodeJS.ErrnoException) => {
      const place = `cannot serve ${what.toUpperCase()} on ${endpointText({ host, port })}`;
      const otherPort = `set ports.${what} in a configuration file to another port`;
      if (error.code === 'EADDRINUSE') {
        const hint = `Consul's agent probably still runs: stop it with "systemctl disable --now consul". If a member or another program needs the port, ${otherPort}`;
        throw new StartError(`${place}: the port is in use`, hint);
      }
      if (error.code === 'EACCES') {
        const hint = `give the agent the capability CAP_NET_BIND_SERVICE, or ${otherPort}`;
        throw new StartError(`${place}: this user may not use the port`, hint);
      }
      throw new StartError(`${place}: ${errorText(error)}`, 'set client_addr to an address of this machine');
    });
  }
  if (impliesIpv6(hosts)) {
    // IPv6 has its own socket, so that IPv4 callers keep their plain addresses, and are served even if this one fails.
    await front.listen('::', port, true).catch((error: NodeJS.ErrnoException) => {
      if (!withoutIpv6.has(error.code))
        log?.warn({ port, reason: errorText(error) }, `cannot serve ${what.toUpperCase()} over IPv6`);
    });
  }
  return port;
}

/** Returns the URL at which programs on this machine reach a listener. */
export function localUrlOf([host = '127.0.0.1']: readonly string[], port: number): string {
  const loopback = host === '::' ? '::1' : '127.0.0.1';
  return `http://${endpointText({ host: isEveryInterface(host) ? loopback : host, port })}`;
}

/** Whether a URL leads to the agent itself. A loop through another host name or a proxy is refused for each request. */
export function isOwnUrl(url: string, { httpAddresses, httpPort, httpsAddresses, httpsPort }: AgentConfig): boolean {
  return leadsTo(url, httpAddresses, httpPort) || leadsTo(url, httpsAddresses, httpsPort);
}

function leadsTo(url: string, addresses: readonly string[], ownPort: number | null): boolean {
  const { hostname, port, protocol } = new URL(url);
  if (Number(port || (protocol === 'https:' ? 443 : 80)) !== ownPort) return false;
  const host = hostname === 'localhost' ? '127.0.0.1' : withoutBrackets(hostname);
  if (addresses.includes(host)) return true;
  if (!addresses.some(isEveryInterface)) return false;
  return isLoopback(host) || hasAddress(host);
}
