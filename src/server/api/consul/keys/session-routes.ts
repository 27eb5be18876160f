import { parseSessionBody } from '../../../../shared/consul/session-body.ts';
import { sessionRightsParameter } from '../../../../shared/model/keys/session-service.ts';
import { claimParameter } from '../../../../shared/model/nodes/hosted.ts';
import { RegistryError } from '../../../../shared/replicated/errors.ts';
import type { Session } from '../../../../shared/replicated/keys/sessions.ts';
import type { CompatOptions } from '../../api-options.ts';
import { parseJsonBody } from '../../http/json-body.ts';
import type { RestReply, RestRequest, ServedRoute } from '../../http/route.ts';
import { sessionRightsOf } from '../../operations/session-calls.ts';
import { type Operation, operations } from '../../operations.ts';
import {
  flagOf,
  localFreshnessOf,
  parseHostedNode,
  refuseOtherDatacenter,
  resolveAgent,
  restOfPath,
  sendText,
  setIndexHeaders,
  valuesOf,
} from '../requests.ts';
import { bodyOf, protectedRoute } from './protected-route.ts';
import { sendList, sessionJson } from './responses.ts';

const maxBodyBytes = 64 * 1024;

/** Consul's API for sessions (docs/consul.md). */
export function sessionRoutes(options: CompatOptions): ServedRoute[] {
  const { datacenter } = options;
  const write = (path: string, operation: Operation, handle: ServedRoute['handle']) =>
    protectedRoute('PUT', `/session/${path}`, operation, maxBodyBytes, (request, reply) => {
      refuseOtherDatacenter(request, datacenter);
      return handle(request, reply);
    });
  const read = (path: string, queryOf: (request: RestRequest) => { id?: string; node?: string }) =>
    protectedRoute('GET', `/session/${path}`, operations.readSessions, maxBodyBytes, async (request, reply) => {
      const found = await request.call.run(
        operations.readSessions,
        queryOf(request),
        localFreshnessOf(request, datacenter),
      );
      const rightsOf =
        options.sessions && flagOf(request, sessionRightsParameter)
          ? sessionRightsOf(options.sessions, request.call.identity)
          : undefined;
      setIndexHeaders(reply, found);
      sendList(reply, found.sessions, (session) => sessionJson(session, rightsOf?.(session)));
    });
  return [
    write('create', operations.createSession, (request, reply) =>
      create(request, reply, resolveAgent(request, options)),
    ),
    write('renew/*', operations.renewSession, async (request, reply) => {
      const id = parseId(request);
      const session = await request.call.run(operations.renewSession, id);
      if (session) sendList(reply, [session], sessionJson);
      else sendText(reply, 404, `Session id '${id}' not found. The session has ended, so create a new one.`);
    }),
    write('destroy/*', operations.destroySession, async (request, reply) => {
      await request.call.run(operations.destroySession, parseId(request));
      reply.type('application/json').send(Buffer.from('true'));
    }),
    read('info/*', (request) => ({ id: parseId(request) })),
    read('node/*', (request) => ({ node: restOfPath(request, 'node name') })),
    read('list', () => ({})),
  ];
}

async function create(request: RestRequest, reply: RestReply, agent: string): Promise<void> {
  const input = {
    ...parseSessionBody(parseJsonBody(bodyOf(request))),
    agent,
    isOfHostAgent: parseHostedNode(request) !== undefined,
    claim: valuesOf(request, claimParameter)[0],
  };
  let session: Session;
  try {
    session = await request.call.run(operations.createSession, input);
  } catch (error) {
    if (!(error instanceof RegistryError && error.code === 'validation_error') || error.field) throw error;
    // Consul refuses a value with 500, and Patroni reads the reason only from a response with that status. An error
    // with a field is about a header, which Consul does not have.
    sendText(reply, 500, error.message);
    return;
  }
  reply.type('application/json').send(Buffer.from(JSON.stringify({ ID: session.id })));
}

function parseId(request: RestRequest): string {
  const id = restOfPath(request, 'session').toLowerCase();
  // Consul does not check where the hyphens are, so such an id is valid and names no session.
  if (/^[\da-f-]{36}$/.test(id)) return id;
  throw new RegistryError('invalid_parameter', 'Invalid session ID. Use the UUID that session/create has returned.');
}
