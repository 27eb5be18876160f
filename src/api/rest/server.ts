import type { ServerResponse } from 'node:http';
import { Readable } from 'node:stream';
import fastify, {
  errorCodes,
  type FastifyBaseLogger,
  type FastifyInstance,
  type FastifyReply,
  type FastifyRequest,
  LogController,
} from 'fastify';
import { asSparse } from '../../base/sparse-objects.ts';
import { RegistryError } from '../../model/errors.ts';
import { AdmissionGate } from '../admission/budget.ts';
import { clientOf } from '../admission/client-address.ts';
import { Connections } from '../admission/connections.ts';
import { type HeldMemory, heldMemory } from '../admission/held-memory.ts';
import { type ApiLimits, type ApiOptions, completeLimits } from '../api-options.ts';
import { Closing } from '../closing.ts';
import { HostCheck } from '../host-check.ts';
import { arrivalOf, beginInTurns, parseInTurns } from '../http/arriving-requests.ts';
import { allowPagesOfMembers } from '../http/cross-origin.ts';
import { rejectBrokenRequest, rejectConnect, sendFastifyError } from '../http/error-responses.ts';
import { type Exchange, Exchanges } from '../http/exchange.ts';
import { addFastPath } from '../http/fast-path/connection.ts';
import { OpenResponses } from '../http/open-responses.ts';
import { maxHeaders, memoryOfHead, refuseEncodings, refuseOddHeaders } from '../http/requests.ts';
import { pathsOf, type RestReply, type Route, RouteTable } from '../http/route.ts';
import { receiveTurns } from '../receive-turns.ts';
import { requestIdFrom, requestIdHeader } from '../request-id.ts';
import { turnToBegin } from '../request-turns.ts';
import { stuckMs } from '../stopping.ts';
import { operationRoutes } from './cluster.ts';
import { describeApi } from './contract/openapi.ts';
import { dependencyRoutes } from './dependencies.ts';
import { descriptionRoutes } from './description-routes.ts';
import { discoveryRoutes } from './discovery.ts';
import { readRoutes } from './reads.ts';
import { watchRoute } from './watch.ts';
import { serveWebUi } from './web-ui.ts';
import { writeRoutes } from './writes.ts';

/** Longer than clients and proxies keep a silent connection, so that the side that sends closes it. */
const keepAliveMs = 65_000;

const maxCheckIntervalMs = 5_000;

/** Memory that each part of a request body takes besides its bytes. With chunked encoding, a part can be a single byte. */
const bytesPerPart = 512;

/** Requests in progress have this time when the server closes, as over gRPC. */
const closeGraceMs = 2_000;

/** Every path segment that fits into the header limit reaches the validation, which says what is wrong with it. */
const maxPathParameterCharacters = 16 * 1024;

/**
 * The REST API. The caller calls `listen` and `close`. `close` ends watches and long polls, and rejects new requests.
 */
export function createRestGateway(options: ApiOptions): FastifyInstance {
  const limits = completeLimits(options.limits);
  const closing = new Closing();
  const routes: Route[] = [
    ...writeRoutes(options, limits),
    ...readRoutes(options, closing),
    ...dependencyRoutes(options),
    watchRoute(options, closing),
    ...operationRoutes(options),
    ...discoveryRoutes(options),
    ...descriptionRoutes(() => describeApi(routes)),
  ];
  const table = new RouteTable(routes);
  const connections = new Connections(limits.connections, 'REST', options.logger);
  const hosts = new HostCheck(options.allowedHosts ?? []);
  const exchanges = new Exchanges(options, new AdmissionGate(limits.requestsInFlight), connections, hosts);
  const app = createServer(options, limits);
  const { server } = app;
  const memory = options.heldMemory ?? heldMemory;
  if (options.hasFastPath ?? true) addFastPath(server, { table, exchanges, hosts, memory, logger: options.logger });
  parseInTurns(server, memory);
  connections.watch(server);
  hosts.watch(server);
  app.addHook('preClose', async () => {
    // Open watches and long polls would keep the server from closing.
    closing.abort();
    // So would an incomplete request: Node has no timeout for it from now on.
    setTimeout(() => server.closeAllConnections(), closeGraceMs).unref();
  });
  skipStreamsOfHead(app);
  followExchanges(app, exchanges, memory);
  app.addHook('onRequest', ({ raw }, _reply, done) => {
    refuseOddHeaders(raw);
    hosts.check(raw);
    // PowerShell and `curl --data ''` name the type of a form although the body is empty.
    if (raw.headers['content-length'] === '0') delete raw.headers['content-type'];
    done();
  });
  if (options.memberAddresses) allowPagesOfMembers(app, options.memberAddresses, options.allowedHosts);
  refuseUnmatched(app, table);
  app.setErrorHandler(sendFastifyError);
  for (const route of routes) serve(app, route, exchanges);
  serveWebUi(app);
  return app;
}

function noCompiler(): never {
  throw new Error('A route has a schema, but this server has no schema compiler.');
}

function createServer({ logger, heldMemory: memory = heldMemory }: ApiOptions, limits: ApiLimits): FastifyInstance {
  const answers = new OpenResponses(memory);
  const app = fastify({
    loggerInstance: logger as FastifyBaseLogger,
    logController: new LogController({ disableRequestLogging: true }),
    // Log entries have the request id. A logger for each request would cost more than most requests.
    childLoggerFactory: (parent) => parent,
    // Requests are validated by zod. Fastify would load its own compilers anyway.
    schemaController: { compilersFactory: { buildValidator: noCompiler, buildSerializer: noCompiler } },
    requestIdHeader: false,
    genReqId: (request) => requestIdFrom(request.headers[requestIdHeader]),
    bodyLimit: limits.bodyBytes,
    requestTimeout: limits.receiveTimeoutMs,
    // The default of Node is 30 s.
    http: {
      connectionsCheckingInterval: Math.min(limits.receiveTimeoutMs, maxCheckIntervalMs),
      // Otherwise Node rejects a request without Host, with an empty response.
      requireHostHeader: false,
    },
    keepAliveTimeout: keepAliveMs,
    forceCloseConnections: 'idle',
    // Requests that arrive while the gateway closes still get a response. Then the connection is closed.
    return503OnClosing: false,
    routerOptions: { ignoreTrailingSlash: true, maxParamLength: maxPathParameterCharacters },
    // Thousands of requests can be invalid, or reach their timeout, at the same time.
    clientErrorHandler: (error, socket) =>
      receiveTurns.run(clientOf(socket.remoteAddress ?? ''), () => rejectBrokenRequest(error, socket, logger, answers)),
    frameworkErrors: (error, request, reply) => {
      sendFastifyError(error, request, reply);
    },
  });
  const { server } = app;
  // Node swaps the two limits if the one for the headers is higher.
  server.headersTimeout = limits.receiveTimeoutMs;
  // One more, so that a request with too many headers can be recognised.
  server.maxHeadersCount = maxHeaders + 1;
  beginInTurns(server);
  answers.watch(server);
  server.on('connect', (_request, socket) => rejectConnect(socket));
  // Node would reject an unknown expectation with an empty response. `refuseOddHeaders` names the header.
  server.on('checkExpectation', (request, response) => server.emit('request', request, response));
  app.removeAllContentTypeParsers();
  app.addContentTypeParser(
    // JSON Patch is a list of operations. Updates are merge patches.
    /^application\/(?!json-patch)([\w.-]+\+)?json\s*(;|$)/i,
    { parseAs: 'buffer' },
    async (request: FastifyRequest, body: string | Buffer) => {
      refuseEncodings(request.raw);
      return request.exchange.parse(body as Buffer);
    },
  );
  // Some clients send a request without a body as chunks. Only its end shows that it is empty.
  app.addContentTypeParser('*', (_request, payload, done) => {
    const accept = () => done(null);
    payload.once('end', accept).once('data', () => {
      payload.off('end', accept);
      done(new errorCodes.FST_ERR_CTP_INVALID_MEDIA_TYPE());
    });
  });
  return app;
}

function followExchanges(app: FastifyInstance, exchanges: Exchanges, memory: HeldMemory): void {
  // Declared, so that all requests have the same hidden class.
  app.decorateRequest('exchange');
  app.addHook('onRequest', (request, reply, done) => {
    // In the first hook: also a rejected request is kept until its response is sent.
    request.query = asSparse(request.query ?? {});
    request.exchange = exchanges.begin(request.raw.socket, request.id, reply, arrivalOf(request.raw));
    reply.raw.on('close', () => {
      const status = reply.raw.writableFinished ? reply.statusCode : null;
      exchanges.end(request, request.routeOptions.url ?? 'unmatched', status);
    });
    done();
  });
  app.addHook('preParsing', ({ raw: { headers, socket }, exchange }, _reply, payload, done) => {
    if (headers['content-length'] !== undefined || headers['transfer-encoding'] !== undefined) {
      const body = memory.hold(0, () => socket);
      exchange.body = body;
      payload.on('data', (bytes: Buffer) => body.grow(bytes.length + bytesPerPart)).once('end', () => body.release());
    }
    done(null, payload);
  });
  // Before the memory is counted: what is held until the client has read it is the compressed response.
  exchanges.compression.addTo(app);
  app.addHook('onSend', ({ exchange }, reply, payload, done) => {
    // Its length is not known, and it may take as long as it keeps moving. The timeout closes the connection.
    if (payload instanceof Readable) reply.raw.setTimeout(stuckMs);
    exchange.holdResponse(payload);
    done(null, payload);
  });
}

/** Fastify would read such a body to its end after the response, when no limit counts the request any more. */
function skipStreamsOfHead(app: FastifyInstance): void {
  app.addHook('onSend', ({ method }, _reply, payload, done) => {
    if (method !== 'HEAD' || !(payload instanceof Readable)) return done(null, payload);
    payload.destroy();
    done(null, Readable.from([]));
  });
}

/** Rejects unknown paths and methods before the body is read. */
function refuseUnmatched(app: FastifyInstance, routes: RouteTable): void {
  const refuse = (request: FastifyRequest, reply: FastifyReply): never => {
    const [path = ''] = request.url.split('?', 1);
    const allowed = routes.allowed(path);
    if (allowed.length === 0) {
      // Tools ask for paths such as /health and /metrics by default.
      const isUnversioned = routes.allowed(`/v1${path}`).length > 0;
      const advice = isUnversioned ? `Use /v1${path.slice(0, 100)}.` : 'See /docs for the API reference.';
      throw new RegistryError('not_found', `No such path. ${advice}`, {
        field: 'path',
        value: path.slice(0, 100),
      });
    }
    reply.header('allow', allowed.join(', '));
    const isHeartbeat = request.method === 'PUT' && path.endsWith('/heartbeat');
    const advice = isHeartbeat
      ? 'A heartbeat needs the id of the instance: /v1/services/{name}/{id}/heartbeat.'
      : `Use ${allowed.join(' or ')}.`;
    throw new RegistryError('method_not_allowed', `This path does not support ${request.method}. ${advice}`, {
      field: 'method',
      value: request.method,
    });
  };
  app.addHook('onRequest', (request, reply, done) => {
    if (request.is404) refuse(request, reply);
    done();
  });
  app.setNotFoundHandler(refuse);
}

declare module 'fastify' {
  interface FastifyRequest {
    exchange: Exchange;
  }
}

function serve(app: FastifyInstance, route: Route, exchanges: Exchanges): void {
  const { operation, bodyBytes } = route;
  for (const url of pathsOf(route)) {
    app.route({
      method: operation.method,
      url,
      ...(bodyBytes === undefined ? {} : { bodyLimit: bodyBytes }),
      onRequest: (request, _reply, done) => {
        // Before the body is read.
        exchanges.admit(route, request, memoryOfHead(request.raw));
        done();
      },
      handler: (request, reply) => {
        const work = begin(route, request, reply);
        request.exchange.work = work;
        return work;
      },
    });
  }
}

async function begin(route: Route, request: FastifyRequest, reply: FastifyReply): Promise<RestReply> {
  // A request with a body has waited before its body was parsed.
  if ((request.body ?? null) === null) {
    await turnToRespond(reply.raw);
    await turnToBegin(request.exchange.kind, clientOf(request.ip));
  }
  return route.handle(request, reply);
}

/**
 * Waits until the earlier responses of the connection are sent, or it is closed: a client can send requests before it has them
 * (pipelining). Behind a watch, which never ends, long responses would keep their memory from other clients.
 */
async function turnToRespond(response: ServerResponse): Promise<void> {
  if (response.socket || response.destroyed) return;
  await new Promise((resolve) => response.once('socket', resolve).once('close', resolve));
}
