import { type Expected, http, including, only, type Row, type TableOf } from '../row.ts';
import { withTool } from './rest.ts';

const headers = { accept: 'application/json, text/event-stream', 'mcp-protocol-version': '2025-06-18' };

function message(method: string, params: object, expected: Expected): Row {
  return { ...http('POST /mcp', expected, { body: { jsonrpc: '2.0', id: 1, method, params }, headers }), kind: 'read' };
}

const tool = (name: string, input: object, expected: Expected): Row =>
  message('tools/call', { name, arguments: input }, expected);

/** The keys are the names of the tools, and the other methods. */
export const mcpRows: TableOf = ({
  chosen: { service },
  ofService,
  failingService,
  critical,
  dependents,
  production,
}) => {
  const clientInfo = { name: 'survey', version: '1.0.0' };
  return {
    initialize: message(
      'initialize',
      { protocolVersion: '2025-06-18', capabilities: {}, clientInfo },
      /"chora-manifest"/,
    ),
    'tools/list': message('tools/list', {}, /"find_capability"/),
    'resources/templates/list': message('resources/templates/list', {}, /"uriTemplate"/),
    'resources/list': message('resources/list', {}, including('service', production.slice(0, 100))),
    'resources/read': message(
      'resources/read',
      { uri: `manifest://services/${service}` },
      including('service', [service]),
    ),
    find_capability: withTool(tool('find_capability', { task: 'send an invoice' }, /127\.2\.0\.8/)),
    list_services: tool('list_services', {}, including('service', [failingService])),
    get_service: tool('get_service', { service }, including('address', ofService.slice(0, 1))),
    why: tool('why', { service: failingService }, including('id', critical.slice(0, 1))),
    what_breaks: tool('what_breaks', { service }, including('service', dependents)),
    'what_breaks, nothing': withTool(tool('what_breaks', { service: 'invoices' }, /No service declares/)),
    list_changes: tool('list_changes', {}, /changing/),
    wait_for: tool('wait_for', { service }, only('service', [service])),
    cluster_status: tool('cluster_status', {}, including('service', [failingService])),
  };
};
