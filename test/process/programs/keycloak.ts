import { join } from 'node:path';
import { freePorts } from '../../harness/cluster.ts';
import { call } from '../../harness/rest.ts';
import { waitFor } from '../../harness/wait-for.ts';
import { isMissing, startProgram, timeoutMs } from './program.ts';

const keycloakScript = join(process.env.TEST_KEYCLOAK ?? '/nonexistent', 'bin/kc.sh');

export const lacksKeycloak = isMissing([keycloakScript], 'Set TEST_KEYCLOAK to the directory of Keycloak.');

/** Every account and every client of the test has this password. */
export const password = 'a-password-that-only-tests-know';

/** Starts Keycloak on loopback with an empty database in memory, and returns its URL. It runs until the test ends. */
export async function startKeycloak(): Promise<string> {
  const [port = 0] = await freePorts(1);
  const env = {
    PATH: process.env.PATH,
    JAVA_HOME: process.env.JAVA_HOME,
    JAVA_OPTS: '-XX:TieredStopAtLevel=1 -XX:+UseSerialGC -Xms256m -Xmx1g',
    KC_BOOTSTRAP_ADMIN_USERNAME: 'admin',
    KC_BOOTSTRAP_ADMIN_PASSWORD: password,
  };
  const flags = ['--db=dev-mem', '--http-host=127.0.0.1', `--http-port=${port}`];
  startProgram(keycloakScript, ['start-dev', ...flags], { env });
  const url = `http://127.0.0.1:${port}`;
  // The first start of a new copy also builds the server.
  await waitFor(() => adminToken(url), { timeoutMs: 2 * timeoutMs, everyMs: 1_000, what: 'Keycloak' });
  return url;
}

async function adminToken(url: string): Promise<string> {
  const body = new URLSearchParams({ grant_type: 'password', client_id: 'admin-cli', username: 'admin', password });
  const response = await fetch(`${url}/realms/master/protocol/openid-connect/token`, { method: 'POST', body });
  if (!response.ok) throw new Error(await response.text());
  return ((await response.json()) as { access_token: string }).access_token;
}

/** Sends a request of the admin console. An admin's token lasts only a minute, so each request gets a new one. */
export async function administer(url: string, method: 'POST' | 'PUT', path: string, body: object): Promise<void> {
  const headers = { authorization: `Bearer ${await adminToken(url)}` };
  const response = await call(url, method, `/admin/realms${path}`, body, { headers, timeoutMs });
  if (response.status >= 300) throw new Error(`${method} ${path}: ${response.status} ${JSON.stringify(response.body)}`);
}

/** Takes the steps of the web UI and of a person at Keycloak's form. Returns the token that the web UI gets. */
export async function signIn(memberUrl: string, issuer: string, username: string): Promise<string> {
  const step = async (name: string, body: object) =>
    (await call(memberUrl, 'POST', `/sign-in/${name}`, body, { timeoutMs })).body;
  const start = { issuer, client_id: 'manifest', redirect_uri: `${memberUrl}/ui/` };
  const { url, attempt, message } = await step('start', start);
  if (!url) throw new Error(message);
  const form = await fetch(url);
  const page = await form.text();
  const action = /<form[^>]* action="([^"]+)"/.exec(page)?.[1]?.replaceAll('&amp;', '&');
  if (!action) throw new Error(`Keycloak shows no form:\n${page}`);
  const cookies = form.headers.getSetCookie().map((cookie) => cookie.split(';')[0]);
  const { headers } = await fetch(action, {
    method: 'POST',
    headers: { cookie: cookies.join('; ') },
    body: new URLSearchParams({ username, password }),
    redirect: 'manual',
  });
  const location = headers.get('location');
  if (!location?.startsWith(start.redirect_uri)) throw new Error(`Keycloak has sent ${username} to ${location}.`);
  const response = new URL(location).search.slice(1);
  const finished = await step('finish', { attempt, response });
  if (!finished.token) throw new Error(finished.message);
  return finished.token;
}
