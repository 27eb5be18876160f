import { request } from '../../client/rest/requests.ts';
import type { SignInAttempt, SignInProvider, StartedSignIn } from '../../shared/model/access/sign-in.ts';
import { registryUrl } from '../registry-url.ts';
import { replaceRoute } from '../route.ts';
import { recall, remember } from '../storage.ts';
import { signIn } from './ask-member.ts';
import { asksAgainKey } from './session.ts';

/** The member can need four requests to the provider, of up to 5 s each. */
const timeoutMs = 25_000;

const attemptKey = `manifest-sign-in ${registryUrl()}`;

interface Pending {
  readonly attempt: SignInAttempt;
  /** The fragment of the page that the person wanted. It never leaves this tab, so no link can change it. */
  readonly page: string;
}

async function ask<Body>(path: string, returns: keyof Body & string, body?: object): Promise<Body> {
  const rest = { method: body ? 'POST' : 'GET', path, body, returns: [returns] } as const;
  return (await request(registryUrl(), rest, { timeoutMs })).body as Body;
}

export async function listProviders(): Promise<readonly SignInProvider[]> {
  return (await ask<{ providers: SignInProvider[] }>('/sign-in', 'providers')).providers;
}

/** Sends the browser to the provider. @throws Error that names the cause and the fix */
export async function visitProvider(provider: SignInProvider): Promise<void> {
  const { url, attempt } = await ask<StartedSignIn>('/sign-in/start', 'url', {
    ...provider,
    redirect_uri: `${registryUrl()}/ui/`,
    asks_again: recall('sessionStorage', asksAgainKey) !== null,
  });
  const pending = JSON.stringify({ attempt, page: location.hash } satisfies Pending);
  remember('sessionStorage', attemptKey, pending);
  if (recall('sessionStorage', attemptKey) !== pending) {
    throw new Error('Your browser blocks storage for this site. Allow it, or sign in with a token.');
  }
  location.assign(url);
}

/**
 * Finishes the sign-in that this tab has started, and returns to the page that the person wanted.
 * @param response the query string with which the provider returned the browser
 * @throws Error that names the cause and the fix
 */
export async function returnFromProvider(response: string): Promise<void> {
  const pending: Pending | null = JSON.parse(recall('sessionStorage', attemptKey) ?? 'null');
  // Without this check, a link from somebody else could sign this tab in to that person's account.
  if (pending?.attempt.state !== new URLSearchParams(response).get('state')) {
    throw new Error('This tab did not start that sign-in, or has already finished it. Sign in again.');
  }
  remember('sessionStorage', attemptKey, null);
  replaceRoute(`#${pending.page.slice(1) || '/'}`);
  // If the account turns out to have no rights, the next attempt must let the person choose another account.
  remember('sessionStorage', asksAgainKey, 'true');
  const { token } = await ask<{ token: string }>('/sign-in/finish', 'token', { attempt: pending.attempt, response });
  await signIn(token, true);
  remember('sessionStorage', asksAgainKey, null);
}
