import { existsSync } from 'node:fs';
import type { ServeFlags } from '../options/member-flags.ts';
import { tryToListen } from '../serve/ports.ts';

/**
 * Adds the address, the ports and the certificate of the machine's earlier member to the flags of a new one, as after a
 * restore. Clients rely on these options, and no invitation passes them on. An option that no longer fits is omitted.
 * @param stored the earlier configuration
 */
export async function withOptionsOfMachine<Flags extends ServeFlags>(
  flags: Flags,
  stored: Readonly<Record<string, unknown>>,
): Promise<Flags> {
  const earlier = (name: string) => (stored[name] === undefined ? undefined : String(stored[name]));
  const ifAssigned = async (host?: string) => (host && (await tryToListen(0, host)) === null ? host : undefined);
  const host = flags.host || flags.peerHost ? undefined : await ifAssigned(earlier('host'));
  const [tlsCert, tlsKey] = [earlier('tls-cert'), earlier('tls-key')];
  const kept = {
    ...(host && { host, peerHost: await ifAssigned(earlier('peer-host')) }),
    restPort: earlier('rest-port'),
    grpcPort: earlier('grpc-port'),
    peerPort: earlier('peer-port'),
    ...(!flags.tlsCert && [tlsCert, tlsKey].every((file) => file && existsSync(file)) && { tlsCert, tlsKey }),
  };
  const added = Object.entries(kept).filter(([key, value]) => value !== undefined && flags[key] === undefined);
  return { ...flags, ...Object.fromEntries(added) };
}
