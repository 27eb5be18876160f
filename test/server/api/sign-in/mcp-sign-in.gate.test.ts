import {
  auth,
  type OAuthClientProvider,
  StreamableHTTPClientTransport,
  type Transport,
} from '@modelcontextprotocol/client';
import { pino } from 'pino';
import { describe, expect, it, onTestFinished } from 'vitest';
import { serveGateway } from '../../../../src/server/serve-gateway.ts';
import { freePorts } from '../../../harness/cluster.ts';
import { adminToken, instanceOf } from '../../security/secured.ts';
import { agentCallback, logIn, startMemberFor, startProvider } from '../../sign-in/provider.ts';
import { connectAgent } from '../mcp/agent.ts';

const wellKnown = '/.well-known/oauth-protected-resource';

function listTools(url: string, headers = {}): Promise<Response> {
  return fetch(`${url}/mcp`, {
    method: 'POST',
    headers: { 'content-type': 'application/json', accept: 'application/json, text/event-stream', ...headers },
    body: JSON.stringify({ jsonrpc: '2.0', id: 1, method: 'tools/list' }),
  });
}

/** The storage of an MCP client that is registered at the provider. */
function agentStorage(issuer: string) {
  // biome-ignore lint/suspicious/noExplicitAny: the SDK gets back exactly what it has saved
  const saved: Record<string, any> = { client: { client_id: 'agent', issuer } };
  const save = (key: string) => (value: unknown) => void Object.assign(saved, { [key]: value });
  const authProvider: OAuthClientProvider = {
    redirectUrl: agentCallback,
    clientMetadata: { redirect_uris: [agentCallback] },
    clientInformation: () => saved.client,
    saveClientInformation: save('client'),
    tokens: () => saved.tokens,
    saveTokens: save('tokens'),
    codeVerifier: () => saved.verifier,
    saveCodeVerifier: save('verifier'),
    discoveryState: () => saved.discovery,
    saveDiscoveryState: save('discovery'),
    redirectToAuthorization: save('url'),
  };
  return { authProvider, saved };
}

describe('the sign-in of MCP clients', () => {
  it("lets the SDK's client find the provider, sign in and call a tool", async () => {
    const [port = 0] = await freePorts(1);
    const serverUrl = `http://127.0.0.1:${port}/mcp`;
    const { issuer } = await startProvider(`http://127.0.0.1:${port}`);
    const { member } = await startMemberFor({ issuer, audience: serverUrl }, { 'rest-port': String(port) });
    await member.registry.register(instanceOf('billing'));
    const { authProvider, saved } = agentStorage(issuer);
    const connect = () =>
      connectAgent(new StreamableHTTPClientTransport(new URL(serverUrl), { authProvider }) as Transport);
    await expect(connect()).rejects.toThrow();
    const { code = '', iss = '' } = Object.fromEntries((await logIn(saved.url, 'biller')).searchParams);
    expect(await auth(authProvider, { serverUrl, authorizationCode: code, iss })).toBe('AUTHORIZED');
    const { ask } = await connect();
    expect(JSON.stringify(await ask('get_service', { service: 'billing' }))).toContain('billing-1');
  });

  it('names the address that a proxy reports, unless an audience names the public address', async () => {
    const { issuer } = await startProvider('http://127.0.0.1');
    const headers = {
      'x-forwarded-host': 'tools.example.com',
      'x-forwarded-proto': 'https',
      'x-forwarded-prefix': '/registry/',
    };
    for (const [rule, address] of [
      [{ issuer }, 'https://tools.example.com/registry'],
      [{ issuer, audience: 'https://example.com/manifest/mcp' }, 'https://example.com/manifest'],
    ] as const) {
      const { url } = await startMemberFor(rule);
      expect(
        (await listTools(url, { ...headers, authorization: 'Bearer wrong' })).headers.get('www-authenticate'),
      ).toBe(`Bearer realm="manifest", error="invalid_token", resource_metadata="${address}${wellKnown}/mcp"`);
      for (const path of ['', '/mcp']) {
        expect(await (await fetch(url + wellKnown + path, { headers })).json()).toMatchObject({
          resource: address + path,
          authorization_servers: [issuer],
          scopes_supported: ['openid', 'email', 'groups'],
        });
      }
      const odd = await listTools(url, { 'x-forwarded-host': 'a", b="', 'x-forwarded-prefix': '/"' });
      expect(odd.headers.get('www-authenticate')).toMatch(/^Bearer realm="manifest", resource_metadata="[^"]+"$/);
    }
  });

  it('gets 401 for a wrong token through a gateway, which offers no sign-in', async () => {
    const { grpc } = await startMemberFor({ issuer: (await startProvider('http://127.0.0.1')).issuer });
    const [port = 0] = await freePorts(1);
    const options = { endpoints: [grpc], host: '127.0.0.1', port, allowedHosts: [] };
    const { stop } = await serveGateway(options, pino({ level: 'silent' }));
    onTestFinished(stop);
    const gateway = { url: `http://127.0.0.1:${port}` };
    expect((await listTools(gateway.url, { authorization: 'Bearer wrong' })).status).toBe(401);
    expect((await listTools(gateway.url, { authorization: `Bearer ${adminToken}` })).status).toBe(200);
    expect((await fetch(gateway.url + wellKnown)).status).toBe(404);
    expect(await (await fetch(`${gateway.url}/sign-in`)).json()).toEqual({ providers: [] });
  });
});
