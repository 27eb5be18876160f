import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { createSecureContext } from 'node:tls';
import { z } from 'zod';
import { adviseOnBrackets } from '../../shared/base/text/brackets.ts';
import { decodePemText } from '../../shared/base/text/pem-text.ts';
import { ConsulApi, exampleConsulUrl } from '../../sync/consul/consul-api.ts';
import { ConsulClient, type ConsulTls } from '../../sync/consul/consul-client.ts';
import { httpClient } from '../options/command-transport.ts';
import { type ConnectionFlags, readCa, tokenOf } from '../options/connection-options.ts';
import { parseDurationMs } from '../options/flag-values.ts';
import { orUsageError, usageError } from '../terminal/exit-codes.ts';

/** The part of `agent/self` that tells a caller whose ids it uses, and which address its services get by default. */
export const agentSelf = z.object({ Manifest: z.object({ Agent: z.string(), Address: z.string() }) });

/** @param argument the name of the argument that has the URL, for the error message */
export function consulAt(url: string, timeoutMs: number, argument = 'URL'): ConsulApi {
  // The errors quote neither the URL nor the token, because both can be secret.
  if (!/^https?:\/\/[^@?#]+$/i.test(url) || !URL.parse(url)) {
    throw usageError(
      `${argument} must be an address such as ${exampleConsulUrl}, without a password or token${adviseOnBrackets(url)}`,
    );
  }
  const authToken = process.env.CONSUL_HTTP_TOKEN?.trim() || undefined;
  if (/[^!-~]/.test(authToken ?? '')) {
    throw usageError('CONSUL_HTTP_TOKEN must be one word of ASCII characters');
  }
  return new ConsulClient(url, { timeoutMs, authToken, tls: /^https:/i.test(url) ? tlsOfVariables() : {} });
}

export const consulVariablesHelp = `For an https:// address of Consul, the command reads HTTPS_PROXY, NO_PROXY, CONSUL_CACERT, CONSUL_CAPATH, CONSUL_CLIENT_CERT,
CONSUL_CLIENT_KEY, CONSUL_TLS_SERVER_NAME and CONSUL_HTTP_SSL_VERIFY, as the command "consul" does.`;

function tlsOfVariables(): ConsulTls {
  const { CONSUL_TLS_SERVER_NAME: servername, CONSUL_HTTP_SSL_VERIFY: verify = '' } = process.env;
  const read = <T>(variable: string, contentOf: (path: string) => T): T | undefined => {
    const path = process.env[variable];
    return path ? orUsageError(`${variable} cannot be read: `, () => contentOf(path)) : undefined;
  };
  const textOf = (file: string) => decodePemText(readFileSync(file));
  const textsIn = (folder: string) => {
    const files = readdirSync(folder, { recursive: true, encoding: 'utf8' }).map((name) => join(folder, name));
    return files.filter((file) => statSync(file).isFile()).map((file) => readFileSync(file, 'utf8'));
  };
  const ca = read('CONSUL_CACERT', textOf) ?? read('CONSUL_CAPATH', textsIn)?.join('\n');
  const [cert, key] = [read('CONSUL_CLIENT_CERT', textOf), read('CONSUL_CLIENT_KEY', textOf)];
  if ((cert === undefined) !== (key === undefined))
    throw usageError('CONSUL_CLIENT_CERT and CONSUL_CLIENT_KEY work only together', 'set both, or neither');
  orUsageError('CONSUL_CLIENT_CERT and CONSUL_CLIENT_KEY cannot be used: ', () => createSecureContext({ cert, key }));
  return { ca, cert, key, ...(servername && { servername }), rejectUnauthorized: !/^(0|f|false)$/i.test(verify) };
}

/** Calls Consul's API at members, with the token, the CA and the timeout of the command line. */
export async function consulApiOfMembers(urls: readonly string[], flags: ConnectionFlags): Promise<ConsulApi> {
  const timeoutMs = parseDurationMs(flags.timeout, '--timeout');
  const options = { timeoutMs, authToken: (await tokenOf(flags)) ?? undefined, ca: readCa(flags), httpClient };
  return new ConsulApi(urls, options, 'set the token with MANIFEST_AUTH_TOKEN or --token-file');
}
