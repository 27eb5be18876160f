import type { IncomingMessage } from 'node:http';
import { createParser } from 'eventsource-parser';
import { version } from '../base/runtime/version.ts';
import type { Check, CheckResult, ProbeResult } from '../model/checks/checks.ts';
import type { Attempt } from './attempt.ts';
import { fetchHead, maxResponseBytes, resultOfStatus } from './http-probe.ts';
import { listTools } from './mcp-tool-list.ts';

/** It has no sessions and no `ping`. */
const currentRevision = '2026-07-28';

/** The last one with them. A server that does not know it responds with its own. */
const sessionRevision = '2025-11-25';

/** A page of `tools/list` has the input schemas, too. */
const maxPageLength = 2 * 1024 * 1024;

const clientInfo = { name: 'chora-manifest', version };

type Fields = Readonly<Record<string, unknown>>;
type Headers = Readonly<Record<string, string>>;

/** Asks an MCP server over HTTP whether it works, in the current revision of the protocol or in an earlier one. */
export async function probeMcp({ target, headers: own, timeout }: Check, attempt: Attempt): Promise<ProbeResult> {
  const untilMs = performance.now() + timeout * 1_000;
  let nextId = 1;
  const post = (message: Fields, headers: Headers) => {
    const types = { 'content-type': 'application/json', accept: 'application/json, text/event-stream' };
    const body = JSON.stringify({ jsonrpc: '2.0', ...message });
    return fetchHead(target, { method: 'POST', headers: { ...types, ...own, ...headers }, body }, attempt);
  };
  const call = async (method: string, params: Fields, headers: Headers, maxLength = maxResponseBytes) => {
    const id = nextId++;
    const response = await post({ id, method, params }, headers);
    return { response, result: await resultIn(response, id, maxLength) };
  };
  const passed = async (method: string, { capabilities }: Fields, params: Fields, headers: Headers) => {
    attempt.passed = { status: 'passing', output: `Responded to ${method}` };
    const readPage = async (page: Fields) =>
      (await call('tools/list', { ...params, ...page }, headers, maxPageLength)).result;
    // The other half of the time is for ending the session.
    const tools = Object(capabilities).tools ? await listTools(readPage, (untilMs - performance.now()) / 2) : [];
    return { ...attempt.passed, tools };
  };

  const _meta = {
    'io.modelcontextprotocol/protocolVersion': currentRevision,
    'io.modelcontextprotocol/clientInfo': clientInfo,
    'io.modelcontextprotocol/clientCapabilities': {},
  };
  const stateless = (method: string) => ({ 'mcp-protocol-version': currentRevision, 'mcp-method': method });
  const discovery = await call('server/discover', { _meta }, stateless('server/discover'));
  if (discovery.result) return passed('server/discover', discovery.result, { _meta }, stateless('tools/list'));

  const greeting = await call('initialize', { protocolVersion: sessionRevision, capabilities: {}, clientInfo }, {});
  if (!greeting.result) return failed('initialize', greeting.response);
  const id = greeting.response.headers['mcp-session-id']?.toString();
  const agreed = /^[\d-]{10}$/.exec(String(greeting.result.protocolVersion))?.[0] ?? sessionRevision;
  const session = { 'mcp-protocol-version': agreed, ...(id && { 'mcp-session-id': id }) };
  await post({ method: 'notifications/initialized' }, session);
  const ping = await call('ping', {}, session);
  const result = ping.result ? await passed('ping', greeting.result, {}, session) : failed('ping', ping.response);
  // Otherwise each probe would leave a session behind.
  if (id) await fetchHead(target, { method: 'DELETE', headers: { ...own, ...session } }, attempt).catch(() => {});
  return result;
}

function failed(method: string, response: IncomingMessage): CheckResult {
  const { status, output } = resultOfStatus(response);
  return { status: status === 'warning' ? status : 'critical', output: `No result for ${method}: ${output}` };
}

/** The body is one message, or a stream of events that can stay open after it. */
async function resultIn(response: IncomingMessage, id: number, maxLength: number): Promise<Fields | undefined> {
  const isStream = response.headers['content-type']?.startsWith('text/event-stream');
  const events: string[] = [];
  const parser = createParser({ onEvent: ({ data }) => events.push(data) });
  let text = '';
  for await (const part of response.setEncoding('utf8')) {
    text += part;
    if (text.length > maxLength) return undefined;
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
