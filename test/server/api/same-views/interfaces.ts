/** Starts a member with all its interfaces on real sockets. */

import { onTestFinished } from 'vitest';
import { ManifestClient as GrpcClient } from '../../../../src/client/grpc/index.ts';
import { ManifestClient } from '../../../../src/client/index.ts';
import { call } from '../../../harness/rest.ts';
import { serveDns, startMember } from '../dns/dns-member.ts';
import { connectAgent } from '../mcp/agent.ts';
import { serveXds } from '../xds/xds-client.ts';

export type Interfaces = Awaited<ReturnType<typeof startInterfaces>>;

export async function startInterfaces() {
  const { member, url, stop } = await startMember();
  const [dns, xds] = [await serveDns(member), await serveXds(member)];
  const rest = new ManifestClient(url, { discover: false });
  const grpc = new GrpcClient(`127.0.0.1:${xds.port}`, { discover: false });
  onTestFinished(async () => {
    rest.close();
    grpc.close();
    await Promise.all([dns.close(), xds.close()]);
    await stop();
  });
  const mcp = await connectAgent(`${url}/mcp`);
  /** Sends a request to Consul's API, which must succeed. */
  const consul = async (method: 'GET' | 'PUT', path: string, body?: object) => {
    const response = await call(url, method, `/v1/${path}`, body);
    if (response.status !== 200) throw new Error(`${method} ${path} got ${response.status}: ${response.body}`);
    return response;
  };
  return { member, rest, grpc, consul, dns, xds, mcp };
}
