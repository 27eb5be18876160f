import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type IncomingMessage } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { exportJWK, generateKeyPair, SignJWT } from 'jose';
import { pino } from 'pino';
import { onTestFinished } from 'vitest';
import type { Identity } from '../../../../src/server/api/access/identity.ts';
import { jwtIssuers } from '../../../../src/server/config/security/jwt-issuers.ts';
import { Workloads } from '../../../../src/server/security/workloads.ts';
import type { RegistryError } from '../../../../src/shared/replicated/errors.ts';

export const inSeconds = (seconds: number) => Math.floor(Date.now() / 1_000) + seconds;

export async function newKey(kid: string, alg = 'ES256') {
  const { publicKey, privateKey } = await generateKeyPair(alg);
  return {
    jwk: { ...(await exportJWK(publicKey)), kid },
    sign: (claims: object, header: object = {}) =>
      new SignJWT({ aud: 'manifest', sub: 'someone', iat: inSeconds(0), exp: inSeconds(600), ...claims })
        .setProtectedHeader({ alg, kid, ...header })
        .sign(privateKey),
  };
}

/** Writes a file that is removed after the test. */
export function saved(content: unknown): string {
  const directory = mkdtempSync(join(tmpdir(), 'manifest-jwt-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  writeFileSync(join(directory, 'file'), typeof content === 'string' ? content : JSON.stringify(content));
  return join(directory, 'file');
}

/** Starts a server on loopback, and returns its URL. If `respond` returns a number, that number is the status. */
export async function served(respond: (request: IncomingMessage) => object | number): Promise<string> {
  const server = createServer((request, response) => {
    const result = respond(request);
    response.writeHead(typeof result === 'number' ? result : 200).end(JSON.stringify(result));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

type Outcome = Partial<Identity> & { readonly refused?: string; readonly message?: string };

/** Loads rules as a member does. */
export function trusting(rules: readonly object[], dataDir: string | null = null) {
  const workloads = new Workloads(
    JSON.parse(jwtIssuers.parse(JSON.stringify(rules))),
    dataDir,
    pino({ enabled: false }),
    () => null,
  );
  onTestFinished(() => workloads.close());
  return {
    workloads,
    state: () => workloads.states()[0],
    states: () => workloads.states(),
    async identify(token: Promise<string>): Promise<Outcome> {
      try {
        return (await workloads.identify(await token)) ?? { refused: 'unknown issuer' };
      } catch (error) {
        return { refused: (error as RegistryError).code, message: (error as Error).message };
      }
    },
  };
}
