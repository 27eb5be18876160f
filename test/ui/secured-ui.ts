import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import type { Locator, Page } from 'playwright-core';
import { onTestFinished, vi } from 'vitest';
import type { Rights } from '../../src/shared/replicated/access/tokens.ts';
import type { RegistrationBody } from '../../src/shared/replicated/records.ts';
import { call } from '../harness/rest.ts';
import { adminToken, ca, temporaryDirectory } from '../server/security/secured.ts';
import { closeBrowser } from './browser.ts';
import { startMemberWith } from './registry.ts';

export const button = (page: Page, name: string): Locator => page.getByRole('button', { name, exact: true });

/** Fills in the sign-in form, which must be open or about to open. */
export async function signIn(page: Page, token: string): Promise<void> {
  await page.getByLabel('Token', { exact: true }).fill(token);
  await button(page, 'Sign in').click();
}

/** Starts a member without TLS that requires a token for every request. */
export async function startGuarded(instances: readonly RegistrationBody[] = []) {
  const member = await startMemberWith(instances, { anonymous: 'none' });
  const send = (token: string, method: Parameters<typeof call>[1], path: string, body?: unknown) =>
    call(member.url, method, `/v1/${path}`, body, {
      headers: { authorization: `Bearer ${token}`, accept: 'application/json' },
    });
  /** @throws Error unless the request succeeds */
  const must = async (...request: Parameters<typeof send>) => {
    const { status, body } = await send(...request);
    if (status >= 300) throw new Error(`${request[1]} ${request[2]} got ${status}: ${JSON.stringify(body)}`);
    return body;
  };
  return {
    ...member,
    send,
    must,
    create: async (name: string, rights: Partial<Rights>): Promise<string> =>
      (await must(adminToken, 'POST', 'tokens', { name, ...rights })).token,
    update: (name: string, rights: Partial<Rights>) => must(adminToken, 'PATCH', `tokens/${name}`, rights),
  };
}

export type Guarded = Awaited<ReturnType<typeof startGuarded>>;

/** Debian has it in libnss3-tools. */
export const hasCertutil = !spawnSync('certutil').error;

/** Imports the CA as a user does on Linux. A browser reads it only when it starts. */
export async function trustCa(): Promise<void> {
  await closeBrowser();
  const home = temporaryDirectory();
  const database = join(home.path, '.pki/nssdb');
  mkdirSync(database, { recursive: true });
  execFileSync('certutil', ['-d', `sql:${database}`, '-N', '--empty-password']);
  execFileSync('certutil', ['-d', `sql:${database}`, '-A', '-a', '-n', 'manifest', '-t', 'C,,'], { input: ca });
  vi.stubEnv('HOME', home.path);
  onTestFinished(async () => {
    await closeBrowser();
    vi.unstubAllEnvs();
    home.remove();
  });
}
