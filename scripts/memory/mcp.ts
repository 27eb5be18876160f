/** This file has the requests of agents: the messages of MCP, and the reads of the MCP registry. */
import { tools } from '../../src/server/api/mcp/tools.ts';
import { jsonRequest, largeService, type Request, type Topic, times } from './requests.ts';

const accept = 'application/json, text/event-stream';
const messagesPerBatch = 20;
const revisionWithSubscriptions = '2026-07-28';

const message = (method: string, params: object, id = 1) => ({ jsonrpc: '2.0', id, method, params });
const post = (body: unknown, headers = {}): Request => jsonRequest('POST', '/mcp', body, { accept, ...headers });

/** Returns a call of each tool, with the arguments that the tool requires. */
function toolCalls(): object[] {
  const given: Record<string, string> = { service: largeService, task: `${largeService} text` };
  return tools.map(({ definition: { name, inputSchema } }, i) => {
    const required = (inputSchema.required ?? []).map((argument) => [argument, given[argument]]);
    return message('tools/call', { name, arguments: Object.fromEntries(required) }, i);
  });
}

function subscription(notifications: object): Request {
  const method = 'subscriptions/listen';
  const _meta = {
    'io.modelcontextprotocol/protocolVersion': revisionWithSubscriptions,
    'io.modelcontextprotocol/clientCapabilities': {},
  };
  const headers = { 'mcp-protocol-version': revisionWithSubscriptions, 'mcp-method': method };
  return post(message(method, { notifications, _meta }), headers);
}

const uriOf = (service: string) => `manifest://services/${service}`;

export const mcpTopics: Record<string, Topic> = {
  'mcp-tools': { rest: () => toolCalls().map((call) => post(call)) },
  'mcp-batches': { rest: () => toolCalls().map((call) => post(times(messagesPerBatch, (id) => ({ ...call, id })))) },
  'mcp-waits': { rest: () => [post(message('tools/call', { name: 'wait_for', arguments: { service: 'absent' } }))] },
  'mcp-subscriptions': {
    rest: () => [
      subscription({ resourcesListChanged: true }),
      subscription({ resourceSubscriptions: [largeService, ...times(200, (i) => `s-${i}`)].map(uriOf) }),
      subscription({ resourcesListChanged: true, resourceSubscriptions: times(2_000, (i) => uriOf(`s-${i}`)) }),
    ],
  },
  'mcp-registry': { rest: () => [jsonRequest('GET', '/v0.1/servers?limit=100')] },
};
