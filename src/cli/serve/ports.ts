import { createSocket } from 'node:dgram';
import { type AddressInfo, createServer, isIPv6 } from 'node:net';
import type { MemberOptions } from '../../server/config/options.ts';
import { CommandError, exitCodes } from '../terminal/exit-codes.ts';

/** A port to listen on, with the option that sets it. */
export interface ListeningPort {
  readonly port: number;
  readonly option: string;
  /** The host, if it differs from the host of the other ports. */
  readonly host?: string;
  /** Whether the port is used for UDP as well as TCP. */
  readonly hasUdp?: boolean;
}

export function portsOf(
  { restPort, grpcPort, peerPort, peerHost, dnsPort }: MemberOptions,
  hasPeers = true,
): ListeningPort[] {
  return [
    { port: restPort, option: '--rest-port' },
    { port: grpcPort, option: '--grpc-port' },
    ...(dnsPort === null ? [] : [{ port: dnsPort, option: '--dns-port', hasUdp: true }]),
    ...(hasPeers ? [{ port: peerPort, option: '--peer-port', host: peerHost }] : []),
  ];
}

/**
 * Returns the address to listen on. `::` stands for all addresses of both families, so a kernel without IPv6 gets
 * `0.0.0.0` instead. One setting then works on every machine.
 */
export async function availableHost(host: string): Promise<string> {
  if (host !== '::') return host;
  const code = await tryToListen(0, host);
  return code === 'EAFNOSUPPORT' || code === 'EADDRNOTAVAIL' ? '0.0.0.0' : host;
}

/** Checks all ports before anything is started. @throws CommandError that lists all ports that are not available */
export async function checkPorts(ports: readonly ListeningPort[], host: string): Promise<void> {
  const looks = await Promise.all(
    ports.map(async (each) => ({ host, ...each, code: await tryToListen(each.port, each.host ?? host, each.hasUdp) })),
  );
  const taken = looks.filter(({ code }) => code === 'EADDRINUSE');
  if (taken.length > 0) throw portsInUse(taken);
  const forbidden = looks.filter(({ code }) => code === 'EACCES');
  if (forbidden.length > 0) throw portsForbidden(forbidden);
  const elsewhere = looks.find(({ code }) => code === 'EADDRNOTAVAIL');
  if (elsewhere) throw noSuchAddress(elsewhere.host, elsewhere.host === host ? '--host' : '--peer-host');
}

export function portsInUse(ports: readonly ListeningPort[]): CommandError {
  const isOne = ports.length === 1;
  return new CommandError(
    `${isOne ? 'port' : 'ports'} ${numbers(ports)} ${isOne ? 'is' : 'are'} in use`,
    exitCodes.failure,
    `stop the process that uses ${isOne ? 'it, or choose another port' : 'them, or choose other ports'} with ${options(ports)}`,
  );
}

export function portsForbidden(ports: readonly ListeningPort[]): CommandError {
  return new CommandError(
    `${ports.length === 1 ? 'port' : 'ports'} ${numbers(ports)} need${ports.length === 1 ? 's' : ''} administrator rights`,
    exitCodes.failure,
    `choose a port above 1023 with ${options(ports)}`,
  );
}

export function noSuchAddress(host: string, option = '--host'): CommandError {
  const move = option === '--host' ? '. To move a member from "setup", run: chora-manifest setup --host NEW' : '';
  return new CommandError(
    `this machine has no address ${host}`,
    exitCodes.failure,
    `set ${option} to an address of this machine, or to 0.0.0.0 for all of them${move}`,
  );
}

function numbers(ports: readonly ListeningPort[]): string {
  return ports.map(({ port }) => port).join(', ');
}

function options(ports: readonly ListeningPort[]): string {
  return [...new Set(ports.map(({ option }) => option))].join(', ');
}

/** @returns the code of the error; `null` if the port is available */
export function tryToListen(port: number, host: string, hasUdp = false): Promise<string | null> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once('error', (error: NodeJS.ErrnoException) => resolve(error.code ?? error.message));
    server.listen(port, host, () => {
      const address = server.address() as AddressInfo;
      server.close(() => resolve(hasUdp ? tryToBind(address) : null));
    });
  });
}

function tryToBind({ address, port }: AddressInfo): Promise<string | null> {
  return new Promise((resolve) => {
    const socket = createSocket(isIPv6(address) ? 'udp6' : 'udp4');
    socket.once('error', (error: NodeJS.ErrnoException) => socket.close(() => resolve(error.code ?? error.message)));
    socket.bind(port, address, () => socket.close(() => resolve(null)));
  });
}
