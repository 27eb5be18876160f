/** These tests read each recipe from the manual, and replace only the place of the keys. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { parse, parseAllDocuments } from 'yaml';
import { readOptions } from '../../../../src/server/config/options.ts';
import { matchesPattern } from '../../../../src/shared/replicated/access/tokens.ts';
import { newKey, saved, trusting } from './issuer.ts';

const key = await newKey('k', 'RS256');
const read = (name: string) => readFileSync(join(import.meta.dirname, '../../../../docs', name), 'utf8');

function blocksUnder(heading: string, page = 'workloads.md'): string[] {
  const section =
    read(page)
      .split(/^#+ /m)
      .find((each) => each.startsWith(`${heading}\n`)) ?? '';
  return [...section.matchAll(/^```yaml\n(.*?)^```$/gms)].map(([, code = '']) => code);
}

function rulesUnder(heading: string, page?: string): Record<string, string>[] {
  const configFile = `${saved('')}.yaml`;
  writeFileSync(configFile, blocksUnder(heading, page)[0] ?? '');
  return JSON.parse(readOptions({ flags: {}, environment: {}, configFile }).jwtIssuers);
}

function recipe(heading: string, keys: object = { keys: [key.jwk] }, page?: string) {
  const local = { keys: saved(keys), 'ca-file': undefined, 'token-file': undefined };
  return trusting(rulesUnder(heading, page).map((rule) => ({ ...rule, ...local })));
}

/** Returns which of some similar services the token may change, or why the token is refused. */
async function outcomeOf(trusted: ReturnType<typeof recipe>, token: Promise<string>) {
  const { refused, write = [], admin } = await trusted.identify(token);
  const services = ['billing', 'billing-reports', 'billings', 'web'];
  return refused ?? services.filter((name) => admin || write.some((pattern) => matchesPattern(pattern, name)));
}

describe('Kubernetes', () => {
  const pod = (namespace: string, name: string, more = {}) => ({
    iss: 'https://kubernetes.default.svc.cluster.local',
    aud: ['manifest'],
    sub: `system:serviceaccount:${namespace}:${name}`,
    'kubernetes.io': { namespace, pod: { name: `${name}-0`, uid: '1' }, serviceaccount: { name, uid: '2' } },
    ...more,
  });

  test.each([
    ['the intended account', pod('prod', 'billing'), ['billing']],
    ['an account with a longer name', pod('prod', 'billing-reports'), ['billing-reports']],
    ['an account with a dot', pod('prod', 'billing.test'), 'forbidden'],
    ['another namespace', pod('staging', 'billing'), 'forbidden'],
    ['a namespace with a longer name', pod('prod-test', 'billing'), 'forbidden'],
    [
      'the default token',
      pod('prod', 'billing', { aud: ['https://kubernetes.default.svc.cluster.local'] }),
      'unauthorized',
    ],
    ['another cluster', pod('prod', 'billing', { iss: 'https://cluster.example' }), 'unknown issuer'],
  ])('%s', async (_what, claims, expected) => {
    expect(await outcomeOf(recipe('Kubernetes'), key.sign(claims))).toEqual(expected);
  });

  test('another cluster with the same default issuer is refused', async () => {
    const other = await newKey('k', 'RS256');
    expect(await outcomeOf(recipe('Kubernetes'), other.sign(pod('prod', 'billing')))).toBe('unauthorized');
  });

  test('the StatefulSet gets the same rule, and mounts the files that the rule names', () => {
    const [rule] = rulesUnder('Kubernetes');
    const environment = { MANIFEST_JWT_ISSUERS: JSON.stringify([rule]) };
    expect(JSON.parse(readOptions({ flags: {}, environment }).jwtIssuers)).toEqual([rule]);
    const resources = parseAllDocuments(read('kubernetes.yaml')).map((each) => each.toJS());
    const named = (wanted: string) => resources.find(({ kind }) => kind === wanted);
    expect(named('StatefulSet').spec.template.spec).toMatchObject({
      automountServiceAccountToken: true,
      serviceAccountName: named('ServiceAccount').metadata.name,
    });
    const mounted = '/var/run/secrets/kubernetes.io/serviceaccount';
    expect(rule).toMatchObject({ 'ca-file': `${mounted}/ca.crt`, 'token-file': `${mounted}/token` });
  });

  test('the pod of the workload reads a token with the audience of the rule', () => {
    const { containers, volumes } = parse(blocksUnder('Kubernetes')[1] ?? '').spec;
    const [{ env, volumeMounts }] = containers;
    const { audience, path } = volumes[0].projected.sources[0].serviceAccountToken;
    expect(audience).toBe(rulesUnder('Kubernetes')[0]?.audience);
    expect(env).toEqual([{ name: 'MANIFEST_AUTH_TOKEN_FILE', value: `${volumeMounts[0].mountPath}/${path}` }]);
  });
});

describe('GitHub Actions', () => {
  const push = {
    iss: 'https://token.actions.githubusercontent.com',
    sub: 'repo:acme/billing:ref:refs/heads/main',
    repository: 'acme/billing',
    repository_owner: 'acme',
    repository_owner_id: '1234567',
    ref: 'refs/heads/main',
    ref_type: 'branch',
    event_name: 'push',
  };

  test.each([
    ['a push to main', {}, ['billing']],
    ['a manual run', { event_name: 'workflow_dispatch' }, ['billing']],
    ['a subject with ids', { sub: 'repo:acme@1234567/billing@2:ref:refs/heads/main' }, ['billing']],
    ['a repository with a longer name', { repository: 'acme/billing-reports' }, ['billing-reports']],
    ['pull_request_target', { event_name: 'pull_request_target' }, 'forbidden'],
    ['issue_comment', { event_name: 'issue_comment' }, 'forbidden'],
    ['workflow_run', { event_name: 'workflow_run' }, 'forbidden'],
    ['a pull request', { event_name: 'pull_request', ref: 'refs/pull/1/merge' }, 'forbidden'],
    ['another branch', { ref: 'refs/heads/main-2' }, 'forbidden'],
    ['a tag with the name main', { ref: 'refs/tags/main', ref_type: 'tag' }, 'forbidden'],
    ['a fork', { repository: 'acme-fork/billing', repository_owner_id: '7' }, 'forbidden'],
    ['a new owner of the name', { repository_owner_id: '12345678' }, 'forbidden'],
    ['the default audience', { aud: 'https://github.com/acme' }, 'unauthorized'],
  ])('%s', async (_what, change, expected) => {
    expect(await outcomeOf(recipe('GitHub Actions'), key.sign({ ...push, ...change }, { typ: 'JWT' }))).toEqual(
      expected,
    );
  });
});

describe('SPIFFE', async () => {
  const [next, federated] = [await newKey('next', 'RS256'), await newKey('federated')];
  const bundle = { keys: [next, key].map(({ jwk }) => ({ ...jwk, use: 'jwt-svid' })), spiffe_sequence: 1 };
  const encoded = (...keys: object[]) => Buffer.from(JSON.stringify({ keys })).toString('base64');
  const ofHelper = { 'partner.example': encoded(federated.jwk), 'acme.example': encoded(next.jwk, key.jwk) };
  const sub = 'spiffe://acme.example/prod/billing';

  describe.each([
    ['a bundle', bundle],
    ['the file of spiffe-helper', ofHelper],
  ])('with %s', (_format, keys) => {
    test.each([
      ['the intended workload', () => key.sign({ sub }), ['billing']],
      ['a token without kid', () => key.sign({ sub }, { kid: undefined }), ['billing']],
      ['a workload with a longer name', () => key.sign({ sub: `${sub}-reports` }), ['billing-reports']],
      ['a workload below the intended path', () => key.sign({ sub: `${sub}/test` }), 'forbidden'],
      ['another path', () => key.sign({ sub: sub.replace('prod', 'staging') }), 'forbidden'],
      ['another trust domain', () => key.sign({ sub: sub.replace('example', 'example.org') }), 'unknown issuer'],
      ['the key of a federated domain', () => federated.sign({ sub }), 'unauthorized'],
    ])('%s', async (_what, tokenOf, expected) => {
      expect(await outcomeOf(recipe('SPIFFE', keys), tokenOf())).toEqual(expected);
    });
  });
});

describe('Keycloak with client credentials', () => {
  const iss = 'https://keycloak.example.com/realms/acme';
  const client = { iss, aud: ['manifest-workloads', 'account'], client_id: 'svc-billing' };

  test.each([
    ['the intended client', { scope: 'email profile registry-write' }, ['billing']],
    ['a scope with a longer name', { scope: 'email registry-writers' }, 'forbidden'],
    ['a person at that client', { scope: 'registry-write', client_id: undefined, azp: 'svc-billing' }, 'forbidden'],
  ])('%s', async (_what, claims, expected) => {
    const token = key.sign({ ...client, ...claims });
    expect(await outcomeOf(recipe('Keycloak with client credentials'), token)).toEqual(expected);
  });
});

describe('Entra ID', () => {
  const application = { iss: 'https://sts.windows.net/TENANT_ID/', aud: 'api://APPLICATION_ID', appid: 'an-id' };

  test.each([
    ['the intended application', { roles: ['svc-billing'] }, ['billing']],
    ['an application without a role', {}, 'forbidden'],
    ['another directory', { roles: ['svc-billing'], iss: 'https://sts.windows.net/OTHER/' }, 'unknown issuer'],
  ])('%s', async (_what, claims, expected) => {
    expect(await outcomeOf(recipe('Entra ID'), key.sign({ ...application, ...claims }))).toEqual(expected);
  });
});

describe('people', () => {
  const person = { iss: 'https://login.acme.example', aud: 'manifest-ui', groups: ['staff', 'team-billing'] };
  const member = { write: ['billing'], environments: ['staging'], admin: false };

  test.each([
    ['an ID token of a team member', {}, member],
    ['an access token of a team member', { aud: 'https://manifest.acme.example/mcp', azp: 'an-agent' }, member],
    ['an admin', { groups: ['registry-admins'] }, { admin: true }],
    ['a group with a longer name', { groups: ['registry-admins-former'] }, { refused: 'forbidden' }],
    ['an ID token of another application', { aud: 'wiki' }, { refused: 'unauthorized' }],
    [
      'a token that another client requested',
      { aud: ['wiki', 'manifest-ui'], azp: 'wiki' },
      { refused: 'unauthorized' },
    ],
  ])('%s', async (_what, change, expected) => {
    const rules = recipe('MCP clients', undefined, 'sign-in.md');
    expect(await rules.identify(key.sign({ ...person, ...change }))).toMatchObject(expected);
  });
});
