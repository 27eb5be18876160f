import { Readable } from 'node:stream';
import fastify, {
  errorCodes,
  type FastifyBaseLogger,
  type FastifyInstance,
  type FastifyReply,
  type FastifyRequest,
  LogController,
} from 'fastify';
import { asSparse } from '../../../shared/base/sparse-objects.ts';
import { formatList } from '../../../shared/base/text/formats.ts';
import type { HostCheck } from '../../../shared/listeners/host-check.ts';
import { servePlainClients } from '../../../shared/listeners/plain-clients.ts';
import { maxHeadBytes } from '../../../shared/listeners/request-head.ts';
import { RegistryError } from '../../../shared/replicated/errors.ts';
import { nameIn } from '../access/grants.ts';
import { clientOf } from '../admission/client-address.ts';
import { stuckMs } from '../admission/held-memory.ts';
import { receiveWhenFree } from '../admission/socket-queues.ts';
import type { ApiOptions } from '../api-options.ts';
import type { Call } from '../call.ts';
import { consulRoutes, handleMisspelledConsulPath } from '../consul/routes.ts';
import { dnsRoutes } from '../dns/over-http.ts';
import { arrivalOf, paceParsing, paceRequests } from '../http/arriving-requests.ts';
import { Compression } from '../http/compression.ts';
import { allowEditors, allowPagesOfMembers } from '../http/cross-origin.ts';
import { rejectBrokenRequest, rejectConnect, sendFastifyError } from '../http/error-responses.ts';
import { clientWentAway, HttpArrival, openCall } from '../http/exchange.ts';
import { addFastPath } from '../http/fast-path/connection.ts';
import { parseJsonBody } from '../http/json-body.ts';
import { refuseLongHeads } from '../http/long-heads.ts';
import { isBehindWrite, OpenResponses } from '../http/open-responses.ts';
import { maxHeaders, memoryOfHead, queryOf, refuseEncodings, refuseOddHeaders } from '../http/requests.ts';
import { pathsOf, protect, type Route, RouteTable, type ServedRoute } from '../http/route.ts';
import { mcpRoute } from '../mcp/route.ts';
import { mcpRegistryPrefix, mcpRegistryRoutes } from '../mcp-registry/routes.ts';
import { Pipeline } from '../pipeline.ts';
import { requestIdFrom, requestIdHeader } from '../request-id.ts';
import { ProtectedResource } from '../sign-in/protected-resource.ts';
import { signInRoutes } from '../sign-in/routes.ts';
import type { SignInService } from '../sign-in/sign-in-service.ts';
import { clusterRoutes } from './cluster.ts';
import { describeApi } from './contract/openapi.ts';
import { dependencyRoutes } from './dependencies.ts';
import { descriptionRoutes } from './description-routes.ts';
import { discoveryRoutes } from './discovery.ts';
import { lockRoutes } from './locks.ts';
import { nodeRoutes } from './nodes.ts';
import { readRoutes } from './reads.ts';
import { sourceRoutes } from './sources.ts';
import { tokenRoutes } from './tokens.ts';
import { watchRoute } from './watch.ts';
import { noSuchPath, serveManual, serveWebUi } from './web-ui.ts';
import { writeRoutes } from './writes.ts';

/**
 * This is longer than clients and proxies keep an idle connection. So the client closes first, and never sends a
 * request on a connection that the server is closing.
 */
const keepAliveMs = 65_000;

const maxCheckIntervalMs = 5_000;

/**
 * The memory that each chunk of a request body takes besides its bytes. With chunked encoding, a chunk can be a single
 * byte.
 */
const bytesPerPart = 512;

/** When the server closes, requests in progress get this long to finish. The gRPC server allows the same time. */
const closeGraceMs = 2_000;

/**
 * This equals the size limit of the headers, so that every path parameter reaches the validation, which says what is
 * wrong with it.
 */
const maxPathParameterCharacters = 16 * 1024;

export interface RestOptions extends ApiOptions {
  /** Signs people in at an OpenID provider. A gateway has no such service. */
  readonly signIn?: SignInService | undefined;
}

/**
 * Creates the server of the REST API, which does not listen yet. Its `close` ends watches and long polls, and rejects
 * new requests.
 */
export function createRestServer(options: RestOptions): FastifyInstance {
  const pipeline = new Pipeline(options, 'REST');
  const routes: Route[] = [
    ...writeRoutes(pipeline.services),
    ...readRoutes,
    ...dependencyRoutes,
    watchRoute,
    ...lockRoutes,
    ...sourceRoutes,
    ...clusterRoutes,
    ...tokenRoutes,
    ...discoveryRoutes,
    ...nodeRoutes(options.compat?.service.nodeList),
    ...descriptionRoutes(() => describeApi(routes.map(({ endpoint }) => endpoint)), {
      hasTls: options.tls !== undefined,
      needsToken: (id) =>
        routes.some(
          ({ endpoint }) => endpoint.id === id && pipeline.services.access.requiresToken(endpoint.operation.right),
        ),
    }),
  ];
  const resource = new ProtectedResource(options.signIn?.providers ?? [], options.tls !== undefined);
  const served = [
    ...routes,
    mcpRoute,
    ...mcpRegistryRoutes,
    ...consulRoutes(options.compat),
    ...dnsRoutes(options),
    ...signInRoutes(options.signIn, options.tls?.allowsPlaintext === false),
    ...resource.routes(),
  ];
  const table = new RouteTable(served);
  const compression = new Compression();
  const { hosts } = pipeline.services.access;
  const app = createServer(pipeline);
  const { server } = app;
  servePlainClients(server);
  paceParsing(server, pipeline.budget.held);
  if (options.hasFastPath ?? true) addFastPath(server, { table, pipeline, compression });
  pipeline.watch(server);
  hosts.watch(server);
  app.addHook('preClose', async () => {
    pipeline.close();
    // An incomplete request would keep the server from closing, because Node stops checking timeouts once it closes.
    setTimeout(() => server.closeAllConnections(), closeGraceMs).unref();
  });
  skipStreamsOfHead(app);
  followCalls(app, pipeline, compression);
  app.addHook('onRequest', ({ raw }, _reply, done) => {
    refuseOddHeaders(raw);
    hosts.check(raw);
    // PowerShell and `curl --data ''` send the content type of a form although the body is empty.
    if (raw.headers['content-length'] === '0') delete raw.headers['content-type'];
    done();
  });
  if (options.memberAddresses) allowPagesOfMembers(app, options.memberAddresses, options.allowedHosts);
  allowEditors(app, mcpRegistryPrefix);
  resource.addChallenge(app);
  refuseUnmatched(app, table);
  app.setErrorHandler(sendFastifyError);
  for (const route of served) serve(app, route, hosts);
  serveWebUi(app);
  serveManual(app);
  return app;
}

function noCompiler(): never {
  throw new Error('A route has a schema, but this server has no schema compiler.');
}

function createServer({ services: { logger, limits }, budget }: Pipeline): FastifyInstance {
  const answers = new OpenResponses(budget.held);
  const app = fastify({
    loggerInstance: logger as FastifyBaseLogger,
    logController: new LogController({ disableRequestLogging: true }),
    // Log entries carry the request id themselves. A child logger for each request would cost more than most requests.
    childLoggerFactory: (parent) => parent,
    // Requests are validated by zod. Without these stubs, Fastify would still load its own schema compilers.
    schemaController: { compilersFactory: { buildValidator: noCompiler, buildSerializer: noCompiler } },
    requestIdHeader: false,
    genReqId: (request) => requestIdFrom(request.headers[requestIdHeader]),
    bodyLimit: limits.bodyBytes,
    requestTimeout: limits.receiveTimeoutMs,
    // By default, Node looks for timed-out requests only every 30 s.
    http: {
      connectionsCheckingInterval: Math.min(limits.receiveTimeoutMs, maxCheckIntervalMs),
      // Node would reject a request without `Host` with an empty response. `refuseOddHeaders` explains the error
      // instead.
      requireHostHeader: false,
      maxHeaderSize: maxHeadBytes,
    },
    keepAliveTimeout: keepAliveMs,
    forceCloseConnections: 'idle',
    // Requests that arrive while the server closes still get a normal response. Then the connection is closed.
    return503OnClosing: false,
    routerOptions: { ignoreTrailingSlash: true, maxParamLength: maxPathParameterCharacters },
    // The rejection waits in the queue, because thousands of requests can be invalid or time out at once.
    clientErrorHandler: (error, socket) =>
      receiveWhenFree(socket, () => rejectBrokenRequest(error, socket, logger, answers)),
    frameworkErrors: (error, request, reply) => {
      sendFastifyError(error, request, reply);
    },
  });
  const { server } = app;
  // Node swaps `headersTimeout` and `requestTimeout` if the first is higher, so both get the same value.
  server.headersTimeout = limits.receiveTimeoutMs;
  // Node keeps one header more than the limit, so that a request with too many headers can be recognized.
  server.maxHeadersCount = maxHeaders + 1;
  refuseLongHeads(server);
  paceRequests(server);
  answers.watch(server);
  server.on('connect', (_request, socket) => rejectConnect(socket));
  // Node would reject an unknown expectation with an empty response. `refuseOddHeaders` names the header.
  server.on('checkExpectation', (request, response) => server.emit('request', request, response));
  app.removeAllContentTypeParsers();
  app.addContentTypeParser(
    // The pattern excludes JSON Patch, which is a list of operations. Updates are merge patches.
    /^application\/(?!json-patch)([\w.-]+\+)?json\s*(;|$)/i,
    { parseAs: 'buffer' },
    async (request: FastifyRequest, body: string | Buffer) => {
      refuseEncodings(request.raw);
      // The body stays a buffer here. `begin` parses it when the scheduler runs the call.
      return body;
    },
  );
  // Other content types are accepted only with an empty body. Some clients send an empty body with chunked encoding, so
  // only the end of the body shows that it is empty.
  app.addContentTypeParser('*', (_request, payload, done) => {
    const accept = () => done(null);
    payload.once('end', accept).once('data', () => {
      payload.off('end', accept);
      done(new errorCodes.FST_ERR_CTP_INVALID_MEDIA_TYPE());
    });
  });
  return app;
}

/** Opens and closes the `Call` of each request, and counts the memory of incomplete bodies and unread responses. */
function followCalls(app: FastifyInstance, pipeline: Pipeline, compression: Compression): void {
  // The property is declared in advance, so that all request objects have the same hidden class in V8.
  app.decorateRequest('call');
  app.addHook('onRequest', (request, reply, done) => {
    const { raw, id, method } = request;
    // The query is made compact in the first hook, because even a rejected request stays in memory until its response
    // is sent.
    request.query = asSparse(request.query ?? {});
    const peer = { socket: raw.socket, client: clientOf(request.ip) };
    request.call = openCall(pipeline, new HttpArrival(peer, raw.headers, id, arrivalOf(raw), memoryOfHead(raw)), reply);
    reply.raw.on('close', () => {
      const status = reply.raw.writableFinished ? reply.statusCode : clientWentAway;
      request.call.close({ endpoint: request.routeOptions.url ?? 'unmatched', method, status });
    });
    done();
  });
  app.addHook('preParsing', ({ raw: { headers }, method, call }, _reply, payload, done) => {
    const hasBody = headers['content-length'] !== undefined || headers['transfer-encoding'] !== undefined;
    // The body of a read is discarded while it arrives.
    if (hasBody && (method === 'GET' || method === 'HEAD')) payload.resume();
    else if (hasBody) {
      let bytes = 0;
      payload.on('data', ({ length }: Buffer) => {
        bytes += length + bytesPerPart;
        call.setWaitingBytes(bytes);
      });
    }
    done(null, payload);
  });
  // Compression is added before the hook that counts memory, because the compressed response is what waits for the
  // client.
  compression.addTo(app);
  app.addHook('onSend', ({ call }, reply, payload, done) => {
    // A streamed response has no known length, and may take any time while the client keeps reading. The idle timeout
    // closes the connection otherwise.
    if (payload instanceof Readable) reply.raw.setTimeout(stuckMs);
    call.setWaitingResponse(
      payload instanceof Readable ? null : ((payload as string | Buffer | undefined)?.length ?? 0),
    );
    done(null, payload);
  });
}

/**
 * Discards the streamed body of a response to HEAD. Fastify would read the stream to its end after the response, when
 * no limit counts the request any more.
 */
function skipStreamsOfHead(app: FastifyInstance): void {
  app.addHook('onSend', ({ method }, _reply, payload, done) => {
    if (method !== 'HEAD' || !(payload instanceof Readable)) return done(null, payload);
    payload.destroy();
    done(null, Readable.from([]));
  });
}

/** Rejects unknown paths and methods before the body is read. */
function refuseUnmatched(app: FastifyInstance, routes: RouteTable): void {
  const refuse = (request: FastifyRequest, reply: FastifyReply): void => {
    if (handleMisspelledConsulPath(request, reply)) return;
    const [path = ''] = request.url.split('?', 1);
    const allowed = routes.allowed(path);
    if (allowed.length === 0) {
      // Tools request paths such as /health by default, so the error points to the path below /v1.
      const isUnversioned = routes.allowed(`/v1${path}`).length > 0;
      throw noSuchPath(path, isUnversioned ? `No such path. Use /v1${path.slice(0, 100)}.` : undefined);
    }
    reply.header('allow', allowed.join(', '));
    const isHeartbeat = request.method === 'PUT' && path.endsWith('/heartbeat');
    const advice = isHeartbeat
      ? 'A heartbeat needs the id of the instance: /v1/services/{name}/{id}/heartbeat.'
      : `Use ${formatList(allowed, { word: 'or' })}.`;
    throw new RegistryError('method_not_allowed', `This path does not support ${request.method}. ${advice}`, {
      field: 'method',
      value: request.method,
    });
  };
  app.addHook('onRequest', (request, reply, done) => {
    if (request.is404) refuse(request, reply);
    else done();
  });
  app.setNotFoundHandler(refuse);
}

declare module 'fastify' {
  interface FastifyRequest {
    call: Call;
  }
}

function serve(app: FastifyInstance, route: ServedRoute, hosts: HostCheck): void {
  const { endpoint, bodyBytes } = route;
  for (const url of pathsOf(route)) {
    app.route({
      method: endpoint.method,
      url,
      ...(bodyBytes === undefined ? {} : { bodyLimit: bodyBytes }),
      config: { sendError: route.sendError },
      onRequest: (request, reply, done) => {
        route.prepare?.(request, reply);
        protect(route, request, reply, hosts);
        // Long polls use the lane `watch`. Thousands of them return together, and must not crowd out registrations.
        const isLongPoll = endpoint.query?.includes('index') && queryOf(request).index !== undefined;
        request.call.admit(endpoint.operation, isLongPoll ? 'watch' : undefined, request.params);
        done();
      },
      handler: (request, reply) => {
        const { raw: response } = reply;
        if (endpoint.operation.audit) request.call.nameTarget(targetOf(request));
        // A pipelined request begins only when the earlier responses are sent, unless it has a body and follows no
        // write. Behind a watch, a long response would otherwise stay in memory indefinitely.
        if (response.socket || (request.body && !isBehindWrite(response))) begin(route, request, reply);
        else response.once('socket', () => queueMicrotask(() => begin(route, request, reply)));
      },
    });
  }
}

/** A longer body is not parsed before the caller's right is known. */
const maxNamingBytes = 4 * 1024;

/** Returns the name in the path of a request, or else in its unparsed body. */
function targetOf({ params, body }: FastifyRequest): string | undefined {
  const [inPath] = Object.values<string>(Object(params));
  if (inPath !== undefined || !Buffer.isBuffer(body) || body.length > maxNamingBytes) return inPath;
  try {
    return nameIn(parseJsonBody(body));
  } catch {
    return undefined;
  }
}

function begin(route: ServedRoute, request: FastifyRequest, reply: FastifyReply): void {
  const bodyBytes = (request.body as Buffer | undefined)?.length ?? 0;
  const work = () => {
    request.call.setWaitingBytes(0);
    try {
      if (!route.hasRawBody) request.body = bodyBytes > 0 ? parseJsonBody(request.body as Buffer) : undefined;
      return route.handle(request, reply);
    } finally {
      // The body is dropped, because the budget counts it only during the work. With pipelining, a rejected request can
      // wait long until its response is sent.
      request.body = undefined;
    }
  };
  request.call.begin(work, (thrown) => sendFastifyError(thrown, request, reply), bodyBytes);
}
