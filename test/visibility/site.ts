import http2 from 'node:http2';
import { join } from 'node:path';
import { pino } from 'pino';
import { Agent } from 'undici';
import { onTestFinished } from 'vitest';
import { readConfiguration } from '../../src/agent/config/read-configuration.ts';
import { HostAgent } from '../../src/agent/host-agent.ts';
import type { Member } from '../../src/member/member.ts';
import { DnsServer } from '../../src/server/api/dns/server.ts';
import { createGrpcServer } from '../../src/server/api/grpc/server.ts';
import { createRestServer } from '../../src/server/api/rest/server.ts';
import { serveGateway } from '../../src/server/serve-gateway.ts';
import type { Probes } from '../../src/shared/model/checks/probes.ts';
import { directoryWith } from '../agent/config/directories.ts';
import { freePorts } from '../harness/cluster.ts';
import { apisOf, startMember } from '../server/api/dns/dns-member.ts';
import { inSeconds, newKey, saved, trusting } from '../server/security/jwt/issuer.ts';
import { type Answer, type Entrance, type HttpRequest, sendHttp } from './channels.ts';
import { region } from './history.ts';
import type { Viewer } from './viewers.ts';

const host = '127.0.0.1';
const logger = pino({ level: 'silent' });
const firstToken = 'the-token-that-creates-the-other-tokens';

export const entrances = ['member', 'gateway', 'agent'] as const;

export type EntranceName = (typeof entrances)[number];

/** A cluster of one member in this process, with a gateway and a host agent. It runs until the test ends. */
export interface Site extends Readonly<Record<EntranceName, Entrance>> {
  readonly registry: Member['registry'];
  readonly tokens: { readonly admin: string; readonly viewer: string };
  /** Writes as an admin. @throws if the member refuses the write */
  write(request: HttpRequest): Promise<Answer>;
  advance(durationMs: number): Promise<void>;
  /** Starts the agent of a further node, which has the admin's token. */
  startHost(node: string): Promise<Entrance>;
  /** Leaves the agents without a member. */
  closeMember(): Promise<void>;
}

export interface SitePlan {
  /** The rights of the viewer's token, or of each rule of its JWT. */
  readonly rights: readonly Viewer['rights'][];
  readonly hasJwt: boolean;
  readonly flags: Record<string, string>;
  readonly probe?: Probes['probe'];
}

/** Returns an issuer with one rule for each of the rights, and a JWT that matches all of them. */
async function issuerOf(rights: SitePlan['rights']) {
  const [key, issuer] = [await newKey('k'), 'https://issuer.example'];
  const base = { issuer, audience: 'manifest', claims: { sub: 'viewer' }, keys: saved({ keys: [key.jwk] }) };
  const rules = rights.map(({ read_services, ...others }) => ({ ...base, ...others, 'read-services': read_services }));
  const jwt = await key.sign({ iss: issuer, sub: 'viewer', exp: inSeconds(3_600) });
  return { issuers: trusting(rules).workloads, jwt };
}

async function startAgent(member: Entrance, node: string, token: string): Promise<Entrance> {
  const [http = 0, dns = 0] = await freePorts(2);
  const directory = directoryWith({ 'agent.json': { node_name: node, advertise_addr: host, ports: { http, dns } } });
  const readConfig = () => readConfiguration({ directories: [directory] });
  const files = { config: await readConfig(), readConfig, dataDirectory: join(directory, 'data') };
  const agent = new HostAgent({ urls: [member.url], token: () => token, log: logger, ...files });
  await agent.start();
  onTestFinished(() => agent.stop());
  return { url: `http://${host}:${http}`, dispatcher: member.dispatcher, dnsPort: dns };
}

export async function sendWrite(entrance: Entrance, token: string, request: HttpRequest): Promise<Answer> {
  const answer = await sendHttp(entrance, token, request);
  if (answer.status < 300 && !answer.body.refused?.length) return answer;
  throw new Error(`${JSON.stringify(request)} has failed: ${JSON.stringify(answer.body)}`);
}

/** Opens the source of the other region, and returns a function that sends the writes of a history. */
export async function openWriter(entrance: Entrance, token: string): Promise<Site['write']> {
  const path = `/v1/sources/${region}`;
  const source = { kind: 'manifest', holder_id: 'the-follower-of-this-test', remote: true, takeover_after: 300 };
  const { lease_id } = (await sendWrite(entrance, token, { method: 'PUT', path, body: source })).body;
  return (request) =>
    sendWrite(
      entrance,
      token,
      request.path.startsWith(path) ? { ...request, body: { ...Object(request.body), lease_id } } : request,
    );
}

export async function startSite({ rights, hasJwt, flags, probe }: SitePlan): Promise<Site> {
  const { member, clock, stop } = await startMember(probe, undefined, flags);
  onTestFinished(stop);
  const [restPort = 0, grpcPort = 0, dnsPort = 0, port = 0, xdsPort = 0] = await freePorts(5);
  const { locks, sources, audit, registry } = member;
  const { tokens, nodeInvitations } = registry;
  const { issuers, jwt } = hasJwt ? await issuerOf(rights) : {};
  const access = { tokens, nodeInvitations, audit, issuers, authToken: firstToken, anonymous: 'none' } as const;
  const apis = { ...apisOf(member), locks, sources, ...access };
  const [rest, grpc] = [createRestServer(apis), createGrpcServer(apis)];
  const dnsServer = new DnsServer({ ...apisOf(member), allowed: [] });
  await rest.listen({ host, port: restPort });
  await grpc.listen({ host, port: grpcPort });
  await dnsServer.reserve(host, dnsPort);
  await dnsServer.open();
  onTestFinished(async () => void (await Promise.all([rest.close(), grpc.close(0), dnsServer.close()])));

  const dispatcher = new Agent();
  const direct = { url: `http://${host}:${restPort}`, dispatcher };
  const createToken = async (body: object): Promise<string> =>
    (await sendWrite(direct, firstToken, { method: 'POST', path: '/v1/tokens', body })).body.token;
  const admin = await createToken({ name: 'operator', admin: true });
  const viewer = jwt ?? (await createToken({ name: 'viewer', ...rights[0] }));
  const interfaces = { REST: 'http://10.9.0.1:8500' };
  await registry.register({ name: 'manifest', id: 'node-1', version: '1.0.0', interfaces, permanent: true });

  const gateway = await serveGateway(
    { endpoints: [`${host}:${grpcPort}`], host, port, xdsPort, allowedHosts: [] },
    logger,
  );
  onTestFinished(() => gateway.stop());

  // The viewer's token may not register this node, so the agent only forwards.
  const agent = await startAgent(direct, 'entrance', viewer);

  const [toMember, toGateway] = [
    http2.connect(`http://${host}:${grpcPort}`),
    http2.connect(`http://${host}:${xdsPort}`),
  ];
  onTestFinished(async () => void (await Promise.all([dispatcher.destroy(), toMember.destroy(), toGateway.destroy()])));
  const hasNoRights = rights.every((each) => Object.keys(each).length === 0);
  return {
    member: { ...direct, grpc: toMember, xds: toMember, dnsPort: hasNoRights ? dnsPort : undefined },
    gateway: { url: `http://${host}:${port}`, dispatcher, xds: toGateway },
    agent,
    registry,
    tokens: { admin, viewer },
    write: await openWriter(direct, admin),
    advance: (durationMs) => clock.advance(durationMs),
    startHost: (node) => startAgent(direct, node, admin),
    closeMember: () => rest.close(),
  };
}
