/// <reference path="./oidc-provider.d.ts" />
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import { join } from 'node:path';
import { exportJWK, generateKeyPair } from 'jose';
import Provider from 'oidc-provider';
import { onTestFinished } from 'vitest';
import { freePorts } from '../../harness/cluster.ts';
import { startSecured, temporaryDirectory } from '../security/secured.ts';

export const clientSecret = 'secret-of-the-client~1';
export const agentCallback = 'http://127.0.0.1/callback';

/** The groups of each account. The address of an account is NAME@example.com. */
const groupsOf: Readonly<Record<string, readonly string[]>> = {
  biller: ['staff', 'team-billing'],
  orderer: ['staff', 'team-orders'],
  tester: ['testers'],
  operator: ['registry-admins'],
  visitor: ['guests'],
  brief: ['team-billing'],
  joiner: [...Array.from({ length: 400 }, (_, i) => `a-group-with-a-rather-long-name-${i}`), 'team-billing'],
};

const claimsOf = (name: string) => ({ email: `${name}@example.com`, email_verified: true, groups: groupsOf[name] });

const loginForm = `<!doctype html><title>Provider</title><link rel="icon" href="data:,">
<form><label>Account <input name="account"></label><button>Allow</button><button name="deny" value="1">Deny</button></form>`;

const signingKey = generateKeyPair('RS256', { extractable: true }).then(({ privateKey }) => exportJWK(privateKey));

/** Serves on loopback until the test ends. @returns a function that stops the server earlier */
export async function listen(server: Server, port: number): Promise<() => void> {
  await once(server.listen(port, '127.0.0.1'), 'listening');
  const stop = () => server.close().closeAllConnections();
  onTestFinished(stop);
  return stop;
}

/**
 * Starts a real OpenID provider that sends no CORS headers. Its client `manifest` has a secret, and its clients `public`
 * and `agent` have none. The tokens of the account `brief` expire after a few seconds.
 */
export async function startProvider(
  registryUrl: string,
  { rejectsSecretInHeader = false, hasClaimsOnlyAtUserInfo = false } = {},
) {
  const [port = 0] = await freePorts(1);
  const issuer = `http://127.0.0.1:${port}`;
  const redirect_uris = [`${registryUrl}/ui/`];
  const provider = new Provider(issuer, {
    clients: [
      { client_id: 'manifest', client_secret: clientSecret, redirect_uris },
      { client_id: 'public', token_endpoint_auth_method: 'none', redirect_uris },
      { client_id: 'agent', token_endpoint_auth_method: 'none', redirect_uris: [agentCallback] },
    ],
    jwks: { keys: [await signingKey] },
    cookies: { keys: ['for tests'] },
    claims: { email: ['email', 'email_verified'], groups: ['groups'] },
    conformIdTokenClaims: hasClaimsOnlyAtUserInfo,
    clientBasedCORS: () => false,
    findAccount: (_context: unknown, sub: string) => ({ accountId: sub, claims: () => ({ sub, ...claimsOf(sub) }) }),
    extraTokenClaims: (_context: unknown, { accountId }: { accountId: string }) => claimsOf(accountId),
    ttl: {
      ...Object.fromEntries(['AccessToken', 'Grant', 'Interaction', 'Session'].map((kind) => [kind, 600])),
      IdToken: (_context: unknown, token: { available: { sub: string } }) =>
        token.available.sub === 'brief' ? 4 : 600,
    },
    features: {
      // The provider's own login page loads fonts from the internet.
      devInteractions: { enabled: false },
      resourceIndicators: {
        getResourceServerInfo: (_context: unknown, audience: string) => ({
          audience,
          scope: 'email groups',
          accessTokenFormat: 'jwt',
        }),
      },
    },
  });
  const serve = provider.callback();
  const server = createServer((request, response) =>
    request.url?.startsWith('/interaction/') ? void interact(provider, request, response) : serve(request, response),
  );
  if (rejectsSecretInHeader)
    server.prependListener('request', ({ headers }) => {
      headers.authorization &&= `Basic ${btoa('manifest:wrong')}`;
    });
  return { issuer, stop: await listen(server, port) };
}

async function interact(provider: Provider, request: IncomingMessage, response: ServerResponse): Promise<void> {
  const query = new URLSearchParams(request.url?.split('?')[1]);
  if (query.has('deny')) return provider.interactionFinished(request, response, { error: 'access_denied' });
  const accountId = query.get('account');
  if (!accountId) return void response.setHeader('content-type', 'text/html').end(loginForm);
  const { params } = await provider.interactionDetails(request, response);
  const grant = new provider.Grant({ accountId, clientId: params.client_id });
  grant.addOIDCScope(params.scope);
  if (params.resource) grant.addResourceScope(params.resource, params.scope);
  await provider.interactionFinished(request, response, {
    login: { accountId },
    consent: { grantId: await grant.save() },
  });
}

/** Signs in at the provider without a browser. @returns the URL to which the provider then sends the browser */
export async function logIn(authorizationUrl: string | URL, account: string): Promise<URL> {
  const cookies = new Map<string, string>();
  let url = new URL(authorizationUrl);
  for (const { origin } = url; url.origin === origin;) {
    if (url.pathname.startsWith('/interaction/')) url.searchParams.set('account', account);
    const response = await fetch(url, { redirect: 'manual', headers: { cookie: [...cookies.values()].join('; ') } });
    for (const cookie of response.headers.getSetCookie())
      cookies.set(cookie.replace(/=.*/, ''), cookie.replace(/;.*/, ''));
    const text = await response.text();
    if (!response.headers.has('location')) throw new Error(text);
    url = new URL(response.headers.get('location') ?? '', url);
  }
  return url;
}

export function fileWith(text: string): string {
  const { path, remove } = temporaryDirectory();
  onTestFinished(remove);
  writeFileSync(join(path, 'secret'), `${text}\n`);
  return join(path, 'secret');
}

/** Starts a member without TLS that allows nothing without a token. @param client the fields that all its rules share */
export async function startMemberFor(client: object, flags: Record<string, string> = {}) {
  const shared = {
    'client-id': 'manifest',
    'client-secret-file': fileWith(clientSecret),
    scopes: ['email', 'groups'],
    ...client,
  };
  const rules = [
    { ...shared, claims: { groups: 'team-{name}' }, write: ['{name}'] },
    { ...shared, claims: { groups: 'testers' }, write: ['*'], environments: ['staging'] },
    { ...shared, claims: { groups: 'registry-admins' }, admin: true },
  ];
  const member = await startSecured({
    secure: 'false',
    anonymous: 'none',
    'jwt-issuers': JSON.stringify(rules),
    ...flags,
  });
  onTestFinished(() => member.stop());
  return { ...member, url: `http://127.0.0.1:${member.restPort}` };
}
