import type { RequestListener } from 'node:http';
import { createServer } from 'node:https';
import { issueClientPortCertificate } from '../../../src/consensus/transport/tls/client-certificates.ts';
import { clusterSecret, freePorts } from '../../harness/cluster.ts';
import { newKey } from '../security/jwt/issuer.ts';
import { listen } from './provider.ts';

interface Script {
  readonly idToken?: object;
  /** Without it, the UserInfo endpoint responds with status 500. */
  readonly userInfo?: object;
  /** The token endpoint responds with this error code. */
  readonly error?: string;
}

/** Starts a provider whose responses the test chooses. Its certificate is from the CA of `secured.ts`. */
export async function startScriptedProvider(host = '127.0.0.1') {
  const [port = 0] = await freePorts(1);
  const issuer = `https://${host}:${port}`;
  const key = await newKey('key', 'RS256');
  const sign = (claims: object) => key.sign({ iss: issuer, ...claims });
  const paths: string[] = [];
  let script: Script = {};
  const responseTo = async (path: string): Promise<[number, object]> => {
    if (path === '/keys') return [200, { keys: [key.jwk] }];
    if (path === '/userinfo') return [script.userInfo ? 200 : 500, { sub: 'someone', ...script.userInfo }];
    if (path === '/token') {
      if (script.error) return [401, { error: script.error }];
      return [200, { token_type: 'Bearer', access_token: 'opaque', id_token: await sign({ ...script.idToken }) }];
    }
    const endpoints = ['authorization', 'token', 'userinfo'].map((name) => [`${name}_endpoint`, `${issuer}/${name}`]);
    return [200, { issuer, jwks_uri: `${issuer}/keys`, ...Object.fromEntries(endpoints) }];
  };
  const serve: RequestListener = async ({ url = '' }, response) => {
    paths.push(url);
    const [status, body] = await responseTo(url);
    response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(body));
  };
  await listen(createServer(issueClientPortCertificate(clusterSecret, [host]), serve), port);

  /** Returns the token of a sign-in at a member, or the message of its error. */
  async function signIn(url: string, next: Script): Promise<{ token: string; message?: string }> {
    const post = async (step: string, body: object) => {
      const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) };
      return JSON.parse(await (await fetch(`${url}/sign-in/${step}`, request)).text());
    };
    const started = await post('start', { issuer, client_id: 'manifest', redirect_uri: `${url}/ui/` });
    const { attempt } = started;
    if (!attempt) return started;
    script = { ...next, idToken: { nonce: attempt.nonce, ...next.idToken } };
    return post('finish', { attempt, response: `code=code&state=${attempt.state}` });
  }
  return { issuer, port, paths, sign, signIn };
}

export async function whoAmI(url: string, token: string) {
  const response = await fetch(`${url}/v1/whoami`, { headers: { authorization: `Bearer ${token}` } });
  return { status: response.status, ...JSON.parse(await response.text()) };
}
