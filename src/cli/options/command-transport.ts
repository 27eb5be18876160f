import type { HttpClient } from '../../client/rest/http-client.ts';
import { sendWithNode } from '../../client/rest/node-client.ts';
import { restTransportOver } from '../../client/rest/rest-member.ts';

const { NODE_USE_ENV_PROXY, NODE_OPTIONS } = process.env;
const followsProxyVariables =
  NODE_USE_ENV_PROXY === '1' || [NODE_OPTIONS, ...process.execArgv].join(' ').includes('--use-env-proxy');

/**
 * Commands use `node:http`, because the start of `fetch` takes more CPU time than the rest of a short command. They use
 * `fetch` only if Node.js has been told to send its requests through a proxy.
 */
export const httpClient: HttpClient | undefined = followsProxyVariables ? undefined : sendWithNode;

export const commandTransport = restTransportOver(httpClient);
