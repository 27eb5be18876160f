import { z } from 'zod';
import { parseUrl } from '../../shared/base/parse-url.ts';
import { adviseOnBrackets } from '../../shared/base/text/brackets.ts';
import { ConsulApi, exampleConsulUrl } from '../../sync/consul/consul-api.ts';
import { type ConnectionFlags, readCa, tokenOf } from '../options/connection-options.ts';
import { parseDurationMs } from '../options/flag-values.ts';
import { usageError } from '../terminal/exit-codes.ts';

/** The part of `agent/self` that tells a caller whose ids it uses, and which address its services get by default. */
export const agentSelf = z.object({ Manifest: z.object({ Agent: z.string(), Address: z.string() }) });

/** @param argument the name of the argument that has the URL, for the error message */
export function consulAt(url: string, timeoutMs: number, argument = 'URL'): ConsulApi {
  // The errors quote neither the URL nor the token, because both can be secret.
  if (!/^https?:\/\/[^@?#]+$/i.test(url) || !parseUrl(url)) {
    throw usageError(
      `${argument} must be an address such as ${exampleConsulUrl}, without a password or token${adviseOnBrackets(url)}`,
    );
  }
  const authToken = process.env.CONSUL_HTTP_TOKEN?.trim() || undefined;
  if (/[^!-~]/.test(authToken ?? '')) {
    throw usageError('CONSUL_HTTP_TOKEN must be one word of ASCII characters');
  }
  return new ConsulApi(
    [url],
    { timeoutMs, authToken },
    'set CONSUL_HTTP_TOKEN to a token that reads services, nodes and keys',
  );
}

/** Calls Consul's API at members, with the token, the CA and the timeout of the command line. */
export async function consulApiOfMembers(urls: readonly string[], flags: ConnectionFlags): Promise<ConsulApi> {
  const timeoutMs = parseDurationMs(flags.timeout, '--timeout');
  const options = { timeoutMs, authToken: (await tokenOf(flags)) ?? undefined, ca: readCa(flags) };
  return new ConsulApi(urls, options, 'set the token with MANIFEST_AUTH_TOKEN or --token-file');
}
