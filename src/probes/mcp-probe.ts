import type { IncomingMessage } from 'node:http';
import { createParser } from 'eventsource-parser';
import { version } from '../base/runtime/version.ts';
import type { Check, CheckResult } from '../model/checks/checks.ts';
import type { Attempt } from './attempt.ts';
import { fetchHead, maxResponseBytes, resultOfStatus } from './http-probe.ts';

/** It has no sessions and no `ping`. */
const currentRevision = '2026-07-28';

/** The last one with them. A server that does not know it responds with its own. */
const sessionRevision = '2025-11-25';

const clientInfo = { name: 'chora-manifest', version };

type Fields = Readonly<Record<string, unknown>>;
type Headers = Readonly<Record<string, string>>;

/** Asks an MCP server over HTTP whether it works, in the current revision of the protocol or in an earlier one. */
export async function probeMcp({ target, headers: own }: Check, attempt: Attempt): Promise<CheckResult> {
  const post = (message: Fields, headers: Headers) => {
    const types = { 'content-type': 'application/json', accept: 'application/json, text/event-stream' };
    const body = JSON.stringify({ jsonrpc: '2.0', ...message });
    return fetchHead(target, { method: 'POST', headers: { ...types, ...own, ...headers }, body }, attempt);
  };
  const call = async (id: number, method: string, params: Fields, headers: Headers) => {
    const response = await post({ id, method, params }, headers);
    return { response, result: await resultIn(response, id) };
  };

  const _meta = {
    'io.modelcontextprotocol/protocolVersion': currentRevision,
    'io.modelcontextprotocol/clientInfo': clientInfo,
    'io.modelcontextprotocol/clientCapabilities': {},
  };
  const stateless = { 'mcp-protocol-version': currentRevision, 'mcp-method': 'server/discover' };
  if ((await call(1, 'server/discover', { _meta }, stateless)).result) return passed('server/discover');

  const greeting = await call(2, 'initialize', { protocolVersion: sessionRevision, capabilities: {}, clientInfo }, {});
  if (!greeting.result) return failed('initialize', greeting.response);
  const id = greeting.response.headers['mcp-session-id']?.toString();
  const agreed = /^[\d-]{10}$/.exec(String(greeting.result.protocolVersion))?.[0] ?? sessionRevision;
  const session = { 'mcp-protocol-version': agreed, ...(id && { 'mcp-session-id': id }) };
  await post({ method: 'notifications/initialized' }, session);
  const ping = await call(3, 'ping', {}, session);
  // Otherwise each probe would leave a session behind.
  if (id) await fetchHead(target, { method: 'DELETE', headers: { ...own, ...session } }, attempt).catch(() => {});
  return ping.result ? passed('ping') : failed('ping', ping.response);
}

function passed(method: string): CheckResult {
  return { status: 'passing', output: `Responded to ${method}` };
}

function failed(method: string, response: IncomingMessage): CheckResult {
  const { status, output } = resultOfStatus(response);
  return { status: status === 'warning' ? status : 'critical', output: `No result for ${method}: ${output}` };
}

/** The body is one message, or a stream of events that can stay open after it. */
async function resultIn(response: IncomingMessage, id: number): Promise<Fields | undefined> {
  const isStream = response.headers['content-type']?.startsWith('text/event-stream');
  const events: string[] = [];
  const parser = createParser({ onEvent: ({ data }) => events.push(data) });
  let text = '';
  for await (const part of response.setEncoding('utf8')) {
    text += part;
    if (text.length > maxResponseBytes) return undefined;
    if (isStream) parser.feed(part);
    const reply = events.splice(0).find((event) => messageIn(event)?.id === id);
    if (reply !== undefined) return messageIn(reply)?.result;
  }
  return messageIn(text)?.result;
}

function messageIn(text: string): { readonly id?: unknown; readonly result?: Fields } | null {
  try {
    return JSON.parse(text);
  } catch {
    return null;
  }
}
