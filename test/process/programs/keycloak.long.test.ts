/** Follows the recipes for Keycloak in `docs/sign-in.md` and `docs/workloads.md` with the real server. */

import { execFile } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, onTestFinished, test } from 'vitest';
import { parse } from 'yaml';
import { Cluster, patientRequests } from '../../harness/cluster.ts';
import { call, registration } from '../../harness/rest.ts';
import { waitFor } from '../../harness/wait-for.ts';
import { administer, lacksKeycloak, password, signIn, startKeycloak } from './keycloak.ts';
import { temporaryDirectory, timeoutMs } from './program.ts';

/** Returns the first block of code in this language after the heading, with the test's address of Keycloak. */
function blockOf(page: string, heading: string, language: string, keycloak: string): string {
  const text = readFileSync(`docs/${page}`, 'utf8');
  const [, code = ''] = new RegExp(`# ${heading}\n.*?\`\`\`${language}\n(.*?)\`\`\``, 's').exec(text) ?? [];
  return code.replaceAll('https://keycloak.example.com', keycloak);
}

const workloadsHeading = 'Keycloak with client credentials';
const manyGroups = Array.from({ length: 400 }, (_, at) => `department-with-a-name-of-the-usual-length-${at}`);

const person = (username: string, groups: readonly string[]) => ({
  ...{ username, firstName: 'Test', lastName: username, email: `${username}@example.com` },
  ...{ enabled: true, emailVerified: true, credentials: [{ type: 'password', value: password }] },
  groups: groups.map((group) => `/${group}`),
});

const groupMapper = (isInTokens: boolean) => ({
  id: 'the-group-mapper',
  name: 'groups',
  protocol: 'openid-connect',
  protocolMapper: 'oidc-group-membership-mapper',
  config: {
    'claim.name': 'groups',
    'full.path': 'true',
    'id.token.claim': String(isInTokens),
    'access.token.claim': String(isInTokens),
    'userinfo.token.claim': 'true',
  },
});

const realmFor = (memberUrl: string) => ({
  realm: 'acme',
  enabled: true,
  groups: ['team-billing', ...manyGroups].map((name) => ({ name })),
  users: [person('biller', ['team-billing']), person('outsider', []), person('busy', [...manyGroups, 'team-billing'])],
  clients: [
    {
      ...{ id: 'manifest', clientId: 'manifest', secret: password, standardFlowEnabled: true },
      redirectUris: [`${memberUrl}/ui/`],
      attributes: { 'access.token.lifespan': '3600' },
      protocolMappers: [groupMapper(true)],
    },
  ],
});

const clientScope = {
  id: 'registry-write',
  name: 'registry-write',
  protocol: 'openid-connect',
  attributes: { 'include.in.token.scope': 'true' },
  protocolMappers: [
    {
      ...{ name: 'audience', protocol: 'openid-connect', protocolMapper: 'oidc-audience-mapper' },
      config: { 'included.custom.audience': 'manifest-workloads', 'access.token.claim': 'true' },
    },
  ],
};

const workloadClient = {
  ...{ id: 'svc-billing', clientId: 'svc-billing', secret: password },
  ...{ standardFlowEnabled: false, serviceAccountsEnabled: true },
};

async function startMember(cluster: Cluster, keycloak: string): Promise<void> {
  const secretFile = join(cluster.directory, 'client-secret');
  writeFileSync(secretFile, password);
  const rules = [
    blockOf('sign-in.md', 'Keycloak', 'yaml', keycloak).replace('/etc/manifest/client-secret', secretFile),
    blockOf('workloads.md', workloadsHeading, 'yaml', keycloak),
  ].flatMap((recipe) => parse(recipe)['jwt-issuers']);
  cluster.startMember(0, { MANIFEST_ANONYMOUS: 'none', MANIFEST_JWT_ISSUERS: JSON.stringify(rules) });
  await waitFor(async () => (await cluster.get(0, '/readyz')).ok || undefined, { timeoutMs, what: 'the member' });
}

// Keycloak's start takes most of the time, so one test follows all recipes.
test.skipIf(lacksKeycloak)('people and workloads get their rights from Keycloak', { timeout: 900_000 }, async () => {
  const keycloak = await startKeycloak();
  const cluster = await Cluster.start({ hasDefaultTimers: true, nodes: 1, manual: true, env: patientRequests });
  onTestFinished(() => cluster.stop());
  const url = cluster.url(0);
  await administer(keycloak, 'POST', '', realmFor(url));
  await startMember(cluster, keycloak);

  // A Keycloak that has just started can take longer than the member waits for it.
  const signInAs = (username: string) =>
    waitFor(() => signIn(url, `${keycloak}/realms/acme`, username), { timeoutMs, what: `the sign-in of ${username}` });
  const withToken = (token: string) => ({ headers: { authorization: `Bearer ${token.trim()}` }, timeoutMs });
  const whoIs = async (token: string) => (await call(url, 'GET', '/v1/whoami', undefined, withToken(token))).body;
  const statusesOfWrites = async (token: string) => {
    const register = (name: string) =>
      call(url, 'POST', '/v1/services', registration(name, crypto.randomUUID()), withToken(token));
    return { billing: (await register('billing')).status, orders: (await register('orders')).status };
  };
  const onlyBilling = { billing: 201, orders: 403 };

  // A person gets the rights of their groups, for an hour.
  const token = await signInAs('biller');
  const biller = await whoIs(token);
  expect.soft(biller).toMatchObject({ name: 'biller@example.com', write: ['billing'] });
  expect.soft(Date.parse(biller.expires_at) - Date.now()).toBeGreaterThan(45 * 60_000);
  expect.soft(await statusesOfWrites(token)).toEqual(onlyBilling);
  expect.soft(await statusesOfWrites(await signInAs('outsider'))).toEqual({ billing: 403, orders: 403 });

  // A person with many groups can sign in once the mapper sends the groups only to UserInfo.
  expect
    .soft(await whoIs(await signInAs('busy')))
    .toMatchObject({ message: expect.stringContaining('too many groups') });
  await administer(
    keycloak,
    'PUT',
    '/acme/clients/manifest/protocol-mappers/models/the-group-mapper',
    groupMapper(false),
  );
  for (const username of ['busy', 'biller']) {
    expect.soft(await statusesOfWrites(await signInAs(username)), username).toEqual(onlyBilling);
  }

  // A workload gets its rights only with the client scope.
  const cwd = temporaryDirectory();
  const requestToken = async (secret: string) => {
    const env = { PATH: process.env.PATH, CLIENT_SECRET: secret, MANIFEST_AUTH_TOKEN_FILE: 'token' };
    await promisify(execFile)('sh', ['-c', blockOf('workloads.md', workloadsHeading, 'sh', keycloak)], { cwd, env });
  };
  const savedToken = () => readFileSync(join(cwd, 'token'), 'utf8');
  await administer(keycloak, 'POST', '/acme/client-scopes', clientScope);
  await administer(keycloak, 'POST', '/acme/clients', workloadClient);
  await requestToken(password);
  expect.soft(await statusesOfWrites(savedToken())).toEqual({ billing: 401, orders: 401 });
  await administer(keycloak, 'PUT', '/acme/clients/svc-billing/default-client-scopes/registry-write', {});
  await requestToken(password);
  // A request that fails keeps the last token.
  await expect.soft(requestToken('wrong')).rejects.toThrow('401');
  expect.soft(await whoIs(savedToken())).toMatchObject({ name: 'svc-billing', write: ['billing'] });
  expect.soft(await statusesOfWrites(savedToken())).toEqual(onlyBilling);
});
