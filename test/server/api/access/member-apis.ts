import type { AddressInfo } from 'node:net';
import { pino } from 'pino';
import type { Identity } from '../../../../src/server/api/access/identity.ts';
import type { ApiOptions } from '../../../../src/server/api/api-options.ts';
import { createGrpcServer } from '../../../../src/server/api/grpc/server.ts';
import { createRestServer } from '../../../../src/server/api/rest/server.ts';
import { GatewayCalls } from '../../../../src/server/gateway/gateway-calls.ts';
import { waitFor } from '../../../harness/wait-for.ts';
import { startSecured } from '../../security/secured.ts';
import { RawClient } from '../grpc/grpc-calls.ts';

export const bearer = (token: string) => ({ authorization: `Bearer ${token}` });

/**
 * Starts a real member with plaintext APIs and a gateway.
 * @param workloads stands in for the issuers of JWTs: each key is a token, with the rights of its workload
 */
export async function startMemberApis(
  workloads: Readonly<Record<string, Partial<Identity>>> = {},
  anonymous: ApiOptions['anonymous'] = 'none',
) {
  const secured = await startSecured();
  const { registry, cluster, locks, sources } = secured.member;
  const logger = pino({ level: 'silent' });
  const identify = (name: string): Identity | null =>
    workloads[name] ? { kind: 'workload', name, write: [], admin: false, expiresAtMs: null, ...workloads[name] } : null;
  const options: ApiOptions = {
    registry,
    cluster,
    locks,
    sources,
    compat: {
      service: registry.compat,
      keys: secured.member.keys,
      sessions: secured.member.sessions,
      nodeId: 'node-1',
      datacenter: 'dc1',
      consulIds: 'cluster',
    },
    tokens: registry.tokens,
    issuers: { identify },
    authToken: 'all-services',
    anonymous,
    passTokenOn: false,
    logger,
  };
  const host = '127.0.0.1';
  const grpc = createGrpcServer(options);
  const address = `${host}:${await grpc.listen({ host, port: 0 })}`;
  const calls = new GatewayCalls([address], { timeoutMs: 5_000, discover: false });
  const servers = [
    options,
    {
      registry: calls,
      cluster: calls,
      locks: calls.servedLocks,
      sources: calls.servedSources,
      authToken: null,
      passTokenOn: true,
      logger,
    },
  ].map(createRestServer);
  for (const server of servers) await server.listen({ host, port: 0 });
  const [url = '', gateway = ''] = servers.map(
    ({ server }) => `http://${host}:${(server.address() as AddressInfo).port}`,
  );
  // On a busy machine, the creation of the servers blocks for so long that the member rejects writes as after a pause.
  const refusal = () => registry.deregister({ name: 'nothing', id: 'nothing' }).catch(({ code }) => code);
  await waitFor(async () => (await refusal()) === 'service_not_found' || undefined, {
    what: 'the member to accept writes',
  });
  const client = new RawClient(address);
  return {
    secured,
    registry,
    url,
    gateway,
    grpcAddress: address,
    client,
    async stop() {
      client.close();
      for (const server of servers) await server.close();
      calls.close();
      await grpc.close(0);
      await secured.stop();
    },
  };
}

export type MemberApis = Awaited<ReturnType<typeof startMemberApis>>;
