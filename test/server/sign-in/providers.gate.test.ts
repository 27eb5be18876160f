import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { clusterSecret } from '../../harness/cluster.ts';
import { ca } from '../security/secured.ts';
import { fileWith, startMemberFor } from './provider.ts';
import { startScriptedProvider, whoAmI } from './scripted-provider.ts';

async function setUp(rules: readonly object[]) {
  const provider = await startScriptedProvider();
  const local = rules.map((rule) => ({ ...rule, issuer: provider.issuer, 'ca-file': fileWith(ca) }));
  const startMember = (flags = {}) => startMemberFor({}, { 'jwt-issuers': JSON.stringify(local), ...flags });
  const { url, lines } = await startMember();
  const signIn = (script: Parameters<typeof provider.signIn>[1]) => provider.signIn(url, script);
  const identify = async (script: Parameters<typeof signIn>[0]) => whoAmI(url, (await signIn(script)).token);
  return { provider, url, lines, startMember, signIn, identify };
}

function recipeFor(heading: string): object[] {
  const [, lines = ''] =
    new RegExp(`### ${heading}\n\n\`\`\`yaml\n(.*?)\`\`\``, 's').exec(readFileSync('docs/sign-in.md', 'utf8')) ?? [];
  const own = lines.replaceAll('APPLICATION_ID', 'manifest').replace('/etc/manifest/client-secret', fileWith('secret'));
  return parse(own)['jwt-issuers'];
}

const teams = { 'client-id': 'manifest', claims: { groups: 'team-{name}' }, write: ['{name}'] };
const billing = { groups: ['team-billing'] };

describe('claims from UserInfo', () => {
  it('count on every member that has the cluster secret, without another request to UserInfo', async () => {
    const { provider, signIn, startMember } = await setUp([teams]);
    const groups = [...Array.from({ length: 1_000 }, (_, i) => `group-${i}`), 'team-billing'];
    const { token } = await signIn({ userInfo: { groups, email: 'a@example.com' } });
    expect(token.length).toBeLessThan(2_000);
    const newSecret = 'n'.repeat(48);
    const rotating = await startMember({
      'cluster-secret': undefined,
      'cluster-secret-file': fileWith(`${newSecret}\n${clusterSecret}`),
    });
    expect(await whoAmI(rotating.url, token)).toMatchObject({ name: 'a@example.com', write: ['billing'] });
    const foreign = await startMember({ 'cluster-secret': newSecret });
    expect(await whoAmI(foreign.url, token)).toMatchObject({
      status: 401,
      message: expect.stringContaining('Sign in again'),
    });
    expect(provider.paths.filter((path) => path === '/userinfo')).toHaveLength(1);
  });

  it('cannot be changed, or moved to another ID token', async () => {
    const { provider, url, signIn } = await setUp([teams]);
    const [jwt, claims, mac] = (await signIn({ userInfo: billing })).token.split('~');
    expect(await whoAmI(url, [jwt, claims, mac].join('~'))).toMatchObject({ write: ['billing'] });
    const changed = Buffer.from(JSON.stringify({ client_id: 'manifest', claims: { groups: 'team-orders' } }));
    for (const parts of [
      [jwt, changed.toString('base64url'), mac],
      [jwt, claims],
      [await provider.sign({ sub: 'other' }), claims, mac],
    ]) {
      expect(await whoAmI(url, parts.join('~'))).toMatchObject({ status: 401 });
    }
  });

  it('count only for the same subject and client, and replace nothing in the ID token', async () => {
    const admins = [
      { audience: 'manifest', claims: { groups: 'ops' } },
      { 'client-id': 'manifest', claims: { acr: 'mfa', groups: 'ops' } },
      { 'client-id': 'manifest', claims: { email: 'boss@example.com' } },
      { 'client-id': 'manifest', claims: { email: 'ops@example.com', email_verified: true } },
    ];
    const { identify } = await setUp([teams, ...admins.map((rule) => ({ ...rule, admin: true }))]);
    for (const script of [
      { userInfo: { ...billing, sub: 'other' } },
      { userInfo: { groups: ['ops'], acr: 'mfa' } },
      { idToken: { groups: [] }, userInfo: billing },
      { userInfo: { email: 'boss@example.com', email_verified: false } },
      { idToken: { email_verified: true }, userInfo: { email: 'boss@example.com', email_verified: false } },
      { idToken: { email: 'ops@example.com' }, userInfo: { email: 'own@example.com', email_verified: true } },
    ]) {
      expect(await identify(script), JSON.stringify(script)).toMatchObject({ status: 403 });
    }
    const verified = { email: 'ops@example.com', email_verified: true };
    expect(await identify({ idToken: { email: verified.email }, userInfo: verified })).toMatchObject({ admin: true });
  });

  it('are requested only if the ID token lacks a claim, and their failure does not end the sign-in', async () => {
    const { provider, lines, identify } = await setUp([teams]);
    expect(await identify({ idToken: { ...billing, email: 'a@example.com' } })).toMatchObject({ write: ['billing'] });
    expect(provider.paths).not.toContain('/userinfo');
    expect(await identify({ idToken: billing })).toMatchObject({ write: ['billing'] });
    expect(lines.join()).toContain('cannot read UserInfo');
    expect((await identify({})).message).toContain('UserInfo');
  });
});

describe('the forms of Keycloak', () => {
  it('get their rights with the recipe, and a wrong secret is named', async () => {
    const { signIn, identify } = await setUp(recipeFor('Keycloak'));
    const idToken = { azp: 'manifest', typ: 'ID', email: 'a@example.com', groups: ['/team-billing'] };
    expect(await identify({ idToken })).toMatchObject({ name: 'a@example.com', write: ['billing'] });
    expect((await signIn({ error: 'unauthorized_client' })).message).toContain('"client-secret-file"');
  });

  it("show a few of the caller's groups if no rule matches", async () => {
    const { identify } = await setUp([teams]);
    const { message } = await identify({ idToken: { groups: ['/team-billing', ...'abcdef'] } });
    expect(message).toContain('The token has groups: "/team-billing", "a", "b", "c", "d" and more.');
  });
});

describe('the forms of Entra ID', () => {
  const person = { preferred_username: 'a@example.com', roles: ['team-billing'] };
  const mcpUrl = 'https://manifest.acme.example/mcp';

  it('get their rights with the recipe, which allows only the MCP client that it names', async () => {
    const { provider, url, identify } = await setUp(recipeFor('Entra ID'));
    const rights = { name: 'a@example.com', write: ['billing'] };
    expect(await identify({ idToken: person })).toMatchObject(rights);
    expect(await whoAmI(url, await provider.sign({ ...person, azp: 'MCP_CLIENT_ID' }))).toMatchObject(rights);
    expect(await whoAmI(url, await provider.sign({ ...person, azp: 'other' }))).toMatchObject({ status: 403 });
  });

  it("let MCP clients request the scope of the registry's API", async () => {
    const { url } = await setUp(recipeFor('Entra ID'));
    const metadata = await (await fetch(`${url}/.well-known/oauth-protected-resource/mcp`)).json();
    expect(metadata).toMatchObject({ scopes_supported: ['openid', 'profile', `${mcpUrl}/access`] });
  });

  it('get their rights with access tokens of version 1, also beside the rule for the web UI', async () => {
    const recipe = /#### Access tokens of version 1\n.*?```yaml\n(.*?)```/s.exec(
      readFileSync('docs/sign-in.md', 'utf8'),
    );
    const [first = {}] = recipeFor('Entra ID');
    const { provider, url, identify } = await setUp([first, ...parse(recipe?.[1] ?? '')['jwt-issuers']]);
    const rights = { name: 'a@example.com', write: ['billing'] };
    const token = (appid: string) => provider.sign({ aud: mcpUrl, appid, upn: 'a@example.com', roles: person.roles });
    expect(await identify({ idToken: person })).toMatchObject(rights);
    expect(await whoAmI(url, await token('MCP_CLIENT_ID'))).toMatchObject(rights);
    expect(await whoAmI(url, await token('other'))).toMatchObject({ status: 403 });
  });

  it('are refused with their real cause: another client, or a group overage', async () => {
    const { provider, url, identify } = await setUp([{ ...teams, audience: 'manifest' }]);
    for (const claim of ['azp', 'appid']) {
      const { status, message } = await whoAmI(url, await provider.sign({ ...billing, [claim]: 'agent' }));
      expect(status).toBe(401);
      expect(message).toMatch(new RegExp(`"${claim}" names the client "agent".*a second rule without "client-id"`));
    }
    const { message } = await identify({ idToken: { _claim_names: { groups: 'src1' } }, userInfo: {} });
    expect(message).toMatch(/group overage.*app roles/);
  });
});
