/** Decides whether a request comes from this machine. Members, gateways and host agents use it for every protocol. */

import type { Socket } from 'node:net';
import { isLoopback } from '../base/loopback.ts';
import { plainAddress } from '../base/networks.ts';
import { isViaLocalAgents } from './agent-protocol.ts';

export interface IncomingRequest {
  readonly socket: Pick<Socket, 'remoteAddress' | 'localAddress'>;
  /** @param name in lower case */
  header(name: string): string | undefined;
  /** Returns the names of all headers, in lower case. */
  headerNames(): readonly string[];
}

/** What counts as local besides a direct request from loopback. */
export interface LocalScope {
  /** This field says whether a connection from outside loopback comes from this machine. */
  readonly includes?: (socket: IncomingRequest['socket']) => boolean;
  /** This field says whether a host agent may have forwarded the request, if its own caller was local. */
  readonly allowsAgents?: boolean;
}

/** Proxies add these headers, and `Via`. The values do not matter here, because the proxy's client can choose them. */
const forwardingHeaders: ReadonlySet<string> = new Set([
  'forwarded',
  'forwarded-for',
  'x-forwarded',
  'x-forwarded-by',
  'x-forwarded-client-cert',
  'x-forwarded-for',
  'x-forwarded-host',
  'x-forwarded-port',
  'x-forwarded-prefix',
  'x-forwarded-proto',
  'x-forwarded-protocol',
  'x-forwarded-scheme',
  'x-forwarded-server',
  'x-forwarded-ssl',
  'x-forwarded-uri',
  'x-forwarded-user',
  'x-original-forwarded-for',
  'x-real-ip',
  'x-scheme',
  'client-ip',
  'x-client-ip',
  'x-cluster-client-ip',
  'x-originating-ip',
  'x-remote-addr',
  'x-remote-ip',
  'true-client-ip',
  'cf-connecting-ip',
  'fastly-client-ip',
  'fly-client-ip',
  'x-azure-clientip',
  'x-envoy-external-address',
  'x-envoy-internal',
]);

/** A request that a proxy has forwarded is not local, even if the proxy runs on this machine. */
export function isLocalRequest(request: IncomingRequest, { includes, allowsAgents = false }: LocalScope = {}): boolean {
  const { socket } = request;
  // A connection that was reset no longer has the caller's address, but only this machine can connect to loopback.
  const { remoteAddress, localAddress = '' } = socket;
  const isOnLoopback = isLoopback(plainAddress(remoteAddress ?? localAddress));
  if (!isOnLoopback && (remoteAddress === undefined || !includes?.(socket))) return false;
  const via = request.header('via');
  if (via !== undefined && !(allowsAgents && isViaLocalAgents(via))) return false;
  return !request.headerNames().some((name) => forwardingHeaders.has(name));
}
