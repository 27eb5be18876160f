import type { ServerResponse } from 'node:http';
import { Readable } from 'node:stream';
import fastify, {
  type FastifyBaseLogger,
  type FastifyInstance,
  type FastifyReply,
  type FastifyRequest,
  LogController,
} from 'fastify';
import { RegistryError } from '../../registry/errors.ts';
import { asSparse } from '../../registry/sparse-objects.ts';
import { type Account, AdmissionGate, type RequestKind } from '../admission.ts';
import { type ApiLimits, type ApiOptions, completeLimits } from '../api-options.ts';
import { adminGuard, type WriteGuard, writeGuard } from '../auth.ts';
import { memoryOfBody } from '../body-memory.ts';
import { clientOf } from '../client-address.ts';
import { Closing } from '../closing.ts';
import { Connections } from '../connections.ts';
import { type Held, heldMemory } from '../held-memory.ts';
import type { ResponseRoom } from '../long-responses.ts';
import { receiveTurns } from '../receive-turns.ts';
import { requestIdFrom, requestIdHeader } from '../request-id.ts';
import { turnToBegin } from '../request-turns.ts';
import { stuckMs } from '../stopping.ts';
import { arrivalOf, beginInTurns, parseInTurns } from './arriving-requests.ts';
import { compressResponses } from './compression.ts';
import { describeApi } from './contract/openapi.ts';
import { allowPagesOfMembers } from './cross-origin.ts';
import { dependencyRoutes } from './dependencies.ts';
import { descriptionRoutes } from './description-routes.ts';
import { discoveryRoutes } from './discovery.ts';
import { rejectBrokenRequest, rejectConnect, sendError } from './error-responses.ts';
import { HostCheck } from './host-check.ts';
import { parseJsonBody } from './json-body.ts';
import { OpenResponses } from './open-responses.ts';
import { operationRoutes } from './operations.ts';
import { readRoutes } from './reads.ts';
import { maxHeaders, memoryOfHead, refuseEncodings, refuseOddHeaders } from './requests.ts';
import { MethodTable, pathsOf, type Route } from './route.ts';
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

/** Nginx's status for a client that disconnected before the response. */
const clientWentAway = 499;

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
  const gate = new AdmissionGate(limits.requestsInFlight);
  const app = createServer(options, limits);
  app.addHook('preClose', async () => {
    // Open watches and long polls would keep the server from closing.
    closing.abort();
    // So would an incomplete request: Node has no timeout for it from now on.
    setTimeout(() => app.server.closeAllConnections(), closeGraceMs).unref();
  });
  const connections = new Connections(limits.connections, 'REST', options.logger);
  connections.watch(app.server);
  observeRequests(app, options, connections);
  skipStreamsOfHead(app);
  // Before the memory is counted: what is held until the client has read it is the compressed response.
  compressResponses(app);
  countMemory(app, options);
  const hosts = new HostCheck(options.allowedHosts ?? []);
  hosts.watch(app.server);
  app.addHook('onRequest', ({ raw }, _reply, done) => {
    refuseOddHeaders(raw);
    hosts.check(raw);
    // PowerShell and `curl --data ''` name the type of a form although the body is empty.
    if (raw.headers['content-length'] === '0') delete raw.headers['content-type'];
    done();
  });
  if (options.memberAddresses) allowPagesOfMembers(app, options.memberAddresses, options.allowedHosts);
  refuseUnmatched(app, new MethodTable(routes));
  app.setErrorHandler(sendError);
  const guards: Guards = {
    write: writeGuard(options.authToken, options.heartbeatRejected),
    admin: ({ headers, ip }) => {
      const clusterSecrets = options.operations?.clusterSecrets ?? null;
      if (clusterSecrets === null) hosts.refuseForeign(headers);
      adminGuard(clusterSecrets, guards.write)(headers.authorization, ip);
    },
  };
  for (const route of routes) serve(app, route, gate, guards);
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
      sendError(error, request, reply);
    },
  });
  const { server } = app;
  // Node swaps the two limits if the one for the headers is higher.
  server.headersTimeout = limits.receiveTimeoutMs;
  // One more, so that a request with too many headers can be recognised.
  server.maxHeadersCount = maxHeaders + 1;
  parseInTurns(server, memory);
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
      const { socket } = request.raw;
      // Bodies can arrive faster than they are parsed.
      const waiting = memory.hold(body.length, () => socket);
      await turnToBegin(request.exchange.kind, clientOf(request.ip), body.length);
      waiting.release();
      if (socket.destroyed) throw new RegistryError('service_unavailable', 'The connection is closed.');
      const parsed = parseJsonBody(body as Buffer);
      request.exchange.account?.keep(memoryOfBody(parsed));
      return parsed;
    },
  );
  return app;
}

/**
 * Gives each response the id of the request, the revision and the leader, which reads replace by those of their result. When
 * the response is sent or the client is gone, the request is counted and logged. Its place becomes free when the work for it
 * is done.
 */
function observeRequests(app: FastifyInstance, options: ApiOptions, connections: Connections): void {
  const { registry, metrics, logger } = options;
  // Declared, so that all requests have the same hidden class.
  app.decorateRequest('exchange');
  app.addHook('onRequest', (request, reply, done) => {
    // In the first hook: also a rejected request is kept until its response is sent.
    request.query = asSparse(request.query ?? {});
    reply.header(requestIdHeader, request.id);
    const position = registry.position?.();
    reply.header('x-manifest-index', position?.revision ?? 0);
    if (position?.leader) reply.header('x-manifest-leader', position.leader);
    const arrivedMs = arrivalOf(request.raw);
    const exchange: Exchange = {
      arrivedMs,
      kind: null,
      account: null,
      work: null,
      body: null,
      response: null,
      room: null,
    };
    request.exchange = exchange;
    const connectionUsed = connections.begin(request.raw.socket);
    reply.raw.on('close', () => {
      const { kind, account, work, body, response, room } = exchange;
      connectionUsed();
      room?.release();
      body?.release();
      response?.release();
      if (!reply.raw.writableFinished) account?.abandon();
      const end = () => account?.close();
      if (work) work.then(end, end);
      else end();
      const durationMs = performance.now() - arrivedMs;
      const status = reply.raw.writableFinished ? reply.statusCode : clientWentAway;
      // A gateway learns only from the member's response whether the client may write.
      if (kind === 'heartbeat' && (!options.passTokenOn || status < 400)) connections.hasHeartbeats(request.raw.socket);
      const endpoint = request.routeOptions.url ?? 'unmatched';
      metrics?.httpServed(endpoint, request.method, status, durationMs / 1_000);
      if (!logger.isLevelEnabled('debug')) return;
      logger.debug(
        { requestId: request.id, method: request.method, endpoint, status, durationMs: Math.round(durationMs) },
        'answered',
      );
    });
    done();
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

/** Counts the memory for bodies that are arriving and for responses that are not read yet. */
function countMemory(app: FastifyInstance, { heldMemory: memory = heldMemory }: ApiOptions): void {
  app.addHook('preParsing', (request, _reply, payload, done) => {
    const { headers, socket } = request.raw;
    if (headers['content-length'] !== undefined || headers['transfer-encoding'] !== undefined) {
      const body = memory.hold(0, () => socket);
      request.exchange.body = body;
      payload.on('data', (bytes: Buffer) => body.grow(bytes.length + bytesPerPart)).once('end', () => body.release());
    }
    done(null, payload);
  });
  app.addHook('onSend', (request, reply, payload, done) => {
    const { socket } = request.raw;
    const { room } = request.exchange;
    // From now on, it depends on the client how long it takes memory. That must not delay the responses to others.
    room?.release();
    const isStream = payload instanceof Readable;
    const length = typeof payload === 'string' || Buffer.isBuffer(payload) ? payload.length : 0;
    // Its length is not known, and it may take as long as it keeps moving. The timeout closes the connection.
    if (isStream) reply.raw.setTimeout(stuckMs);
    const bytes = isStream ? (room?.bytes ?? 0) : length;
    // Otherwise the response was closed before, and nothing would release it.
    if (!socket.destroyed) request.exchange.response = memory.hold(bytes, () => socket, isStream);
    done(null, payload);
  });
}

/** Rejects unknown paths and methods before the body is read. */
function refuseUnmatched(app: FastifyInstance, methods: MethodTable): void {
  const refuse = (request: FastifyRequest, reply: FastifyReply): never => {
    const [path = ''] = request.url.split('?', 1);
    const allowed = methods.allowed(path);
    if (allowed.length === 0) {
      // Tools ask for paths such as /health and /metrics by default.
      const isUnversioned = methods.allowed(`/v1${path}`).length > 0;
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

/** State of a request until it is over. */
interface Exchange {
  /** When its headers were read. */
  readonly arrivedMs: number;
  kind: RequestKind | null;
  account: Account | null;
  /** Continues if the client disconnects. */
  work: Promise<unknown> | null;
  /** While it arrives. */
  body: Held | null;
  /** Until the client has read it. */
  response: Held | null;
  /** For building the response. */
  room: ResponseRoom | null;
}

declare module 'fastify' {
  interface FastifyRequest {
    exchange: Exchange;
  }
}

interface Guards {
  readonly write: WriteGuard;
  readonly admin: (request: FastifyRequest) => void;
}

function serve(app: FastifyInstance, route: Route, gate: AdmissionGate, guards: Guards): void {
  const { operation, admission, bodyBytes } = route;
  for (const url of pathsOf(route)) {
    app.route({
      method: operation.method,
      url,
      ...(bodyBytes === undefined ? {} : { bodyLimit: bodyBytes }),
      onRequest: (request, _reply, done) => {
        // Before the body is read.
        if (operation.admin) guards.admin(request);
        else if (operation.method !== 'GET') {
          guards.write(request.headers.authorization, admission === 'heartbeat' ? clientOf(request.ip) : undefined);
        }
        admit(gate, admission, request);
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

async function begin(route: Route, request: FastifyRequest, reply: FastifyReply): Promise<FastifyReply> {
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

/** Takes a place among the requests in progress. */
function admit(gate: AdmissionGate, admission: Route['admission'], request: FastifyRequest): void {
  const kind = typeof admission === 'function' ? admission(request) : admission;
  const { exchange } = request;
  exchange.kind = kind;
  exchange.account = gate.enter(kind, clientOf(request.ip), memoryOfHead(request.raw));
}
