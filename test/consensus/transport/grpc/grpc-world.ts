import { GrpcTransport, type GrpcTransportOptions } from '../../../../src/consensus/transport/grpc/grpc-transport.ts';
import type { TransportTimings } from '../../../../src/consensus/transport/grpc/timings.ts';
import type { TransportLimits } from '../../../../src/consensus/transport/limits.ts';
import { freePorts } from '../../../harness/cluster.ts';
import type { TransportVariant, World } from '../world.ts';

export interface GrpcWorld extends World {
  portOf(address: string): number;
  /** Lets the others look for `address` at this port, whoever listens there. @param host 127.0.0.1 by default */
  redirect(address: string, port: number, host?: string): void;
  grpcTransport(address: string, limits?: Partial<TransportLimits>, listenAddress?: string): GrpcTransport;
}

/** Shorter than a member's own, so that a test sees in tenths of a second what takes a member seconds. */
export const quickTimings: Partial<TransportTimings> = {
  connectTimeoutMs: 200,
  handshakeTimeoutMs: 800,
  firstRefusedRetryMs: 100,
  longestRefusedRetryMs: 500,
};

/** Loopback, with a port for each of `a`, `b` and `c`. @param secrets `null` for plaintext */
export async function grpcWorld(
  timings: Partial<TransportTimings> = {},
  secrets: readonly string[] | null = null,
): Promise<GrpcWorld> {
  const names = ['a', 'b', 'c'];
  const free = await freePorts(names.length);
  const ports = new Map(names.map((name, index) => [name, free[index] ?? 0]));
  const sought = new Map([...ports].map(([name, port]) => [name, `127.0.0.1:${port}`]));
  const portOf = (address: string) => ports.get(address) ?? 0;
  const make = (address: string, options: Omit<Partial<GrpcTransportOptions>, 'peers'>) =>
    new GrpcTransport({
      listenAddress: `127.0.0.1:${portOf(address)}`,
      peers: new Map([...sought].filter(([name]) => name !== address)),
      secrets,
      timings,
      ...options,
    });
  return {
    portOf,
    redirect: (address, port, host = '127.0.0.1') => sought.set(address, `${host}:${port}`),
    grpcTransport: (address, limits = {}, listenAddress = `127.0.0.1:${portOf(address)}`) =>
      make(address, { limits, listenAddress }),
    transport: (address, { protocolVersion, queue, secrets: own = secrets }: TransportVariant = {}) =>
      make(address, {
        secrets: own,
        ...(queue && { limits: { queue } }),
        ...(protocolVersion !== undefined && { protocolVersion }),
      }),
  };
}
