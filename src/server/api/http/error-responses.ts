import { STATUS_CODES } from 'node:http';
import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import type { FastifyReply, FastifyRequest } from 'fastify';
import type { Logger } from 'pino';
import { headTooLongMessage } from '../../../shared/listeners/request-head.ts';
import { type ErrorCode, RegistryError } from '../../../shared/replicated/errors.ts';
import { asRegistryError, errorBody, retryAfterSeconds, statusOf } from '../error-table.ts';
import { requestIdFrom } from '../request-id.ts';
import { closedText, retryText } from './event-text.ts';
import type { OpenResponses } from './open-responses.ts';
import type { RestReply, ServedRoute } from './route.ts';

/** Sends the response for an error of Fastify, or of a route that it serves. */
export function sendFastifyError(thrown: unknown, request: FastifyRequest, reply: FastifyReply): RestReply {
  const translated = translate(thrown, request, reply);
  // A request with an invalid URL fails before it gets a `Call`.
  const error = request.call?.explain(translated) ?? asRegistryError(translated);
  const send = (request.routeOptions.config as Partial<ServedRoute> | undefined)?.sendError ?? sendError;
  if (!(error.retryable && isEventSource(request))) return send(error, request.id, reply);
  // The error is sent as an event with status 200, because an EventSource never reconnects after any other status (HTML
  // Standard, 9.2.3).
  return reply
    .status(200)
    .header('cache-control', 'no-store')
    .header('x-request-id', request.id)
    .type('text/event-stream; charset=utf-8')
    .send(retryText() + closedText(errorBody(error, request.id)));
}

/**
 * Guesses whether a request comes from an EventSource, which no header states. An EventSource always sends these values
 * of `Accept` and `Cache-Control`, but so can a program that needs the status of an error. So the request must also
 * come from a browser, or have `Last-Event-ID`, which an EventSource omits only before its first event id.
 */
function isEventSource({ method, headers, routeOptions }: FastifyRequest): boolean {
  if (method !== 'GET' || routeOptions.url !== '/v1/watch') return false;
  if (headers.accept !== 'text/event-stream' || headers['cache-control'] !== 'no-cache') return false;
  return headers['last-event-id'] !== undefined || headers['user-agent']?.startsWith('Mozilla/') === true;
}

/**
 * Sends an error as JSON. It sets the content type explicitly, because a stream that failed before its first byte may
 * have set another type.
 */
export function sendError(error: RegistryError, requestId: string, reply: RestReply): RestReply {
  const waitSeconds = retryAfterSeconds(error);
  if (waitSeconds !== null) reply.header('retry-after', waitSeconds);
  // The revision is reported as 0. A client could otherwise resume from the current revision, and miss the changes
  // before it.
  if (error.code !== 'service_not_found') reply.header('x-manifest-index', 0);
  if (error.code === 'unauthorized') reply.header('www-authenticate', 'Bearer realm="manifest"');
  return reply
    .status(statusOf(error).http)
    .header('cache-control', 'no-store')
    .header('x-request-id', requestId)
    .type('application/json; charset=utf-8')
    .send(errorBody(error, requestId));
}

/** Converts Fastify's errors about a bad request to a RegistryError. Other errors are returned unchanged. */
function translate(thrown: unknown, request: FastifyRequest, reply: FastifyReply): unknown {
  if (thrown instanceof RegistryError) return thrown;
  const { code, statusCode } = thrown as { readonly code?: unknown; readonly statusCode?: unknown };
  switch (code) {
    case 'ERR_STREAM_PREMATURE_CLOSE':
      // Fastify destroys the response stream when the client disconnects. That is no internal error, or any client
      // could fill the log.
      return reply.raw.destroyed ? new RegistryError('service_unavailable', 'The client is gone.') : thrown;
    case 'FST_ERR_CTP_INVALID_MEDIA_TYPE': {
      const sent = request.headers['content-type'];
      return new RegistryError(
        'unsupported_media_type',
        sent?.startsWith('application/json-patch')
          ? 'JSON Patch is not supported. Send a merge patch with the header "Content-Type: application/merge-patch+json".'
          : 'The request body must be JSON. Send the header "Content-Type: application/json".',
        { field: 'content-type', value: sent?.slice(0, 100) },
      );
    }
    case 'FST_ERR_CTP_BODY_TOO_LARGE': {
      const limit_bytes = request.routeOptions.bodyLimit;
      return new RegistryError(
        'payload_too_large',
        `The request body is too large. The limit is ${limit_bytes} bytes.`,
        {
          details: { limit_bytes },
        },
      );
    }
    case 'FST_ERR_BAD_URL':
      return new RegistryError('invalid_parameter', 'The path is not percent-encoded UTF-8. Encode a % as %25.', {
        field: 'path',
      });
    case 'FST_ERR_CTP_INVALID_CONTENT_LENGTH':
      return new RegistryError('validation_error', 'The length of the request body differs from Content-Length.', {
        field: 'content-length',
      });
    default: {
      const isCallers = typeof statusCode === 'number' && statusCode >= 400 && statusCode < 500;
      return isCallers ? new RegistryError('validation_error', 'The request cannot be parsed.') : thrown;
    }
  }
}

/** A client has this time to read the last response of a connection, and to close its side. */
const lingerMs = 1_000;

interface BrokenRequest {
  readonly httpStatus: number;
  readonly code: ErrorCode;
  readonly message: string;
}

/**
 * The connections that have sent an invalid request, and close after the responses to their earlier requests. Node
 * reports all further input as another error, which is ignored.
 */
const rejected = new WeakSet<Socket>();

/** Responds to data that is not a valid request, and closes the connection. */
export function rejectBrokenRequest(
  error: Error & { readonly code?: string },
  socket: Socket,
  logger: Logger,
  answers: OpenResponses,
): void {
  if (error.code === 'ECONNRESET' || !socket.writable) {
    socket.destroy();
    return;
  }
  if (rejected.has(socket)) return;
  rejected.add(socket);
  // The error waits for the earlier responses. Otherwise the client could mistake it for the response to an earlier
  // request.
  answers.whenWhole(socket, (isFree) => {
    if (!isFree || !socket.writable) {
      socket.destroy();
      return;
    }
    const { httpStatus, code, message } = describeBroken(error.code);
    const requestId = requestIdFrom(undefined);
    logger.debug({ requestId, reason: error.code }, 'rejected a request that cannot be parsed');
    sayAndEnd(socket, httpStatus, new RegistryError(code, message), requestId);
  });
}

/** Responds to CONNECT, which does not reach the framework. Node would close the connection without a response. */
export function rejectConnect(socket: Duplex): void {
  const error = new RegistryError('method_not_allowed', 'CONNECT is not supported. The registry is not a proxy.', {
    field: 'method',
    value: 'CONNECT',
  });
  sayAndEnd(
    socket,
    statusOf(error).http,
    error,
    requestIdFrom(undefined),
    'allow: DELETE, GET, HEAD, PATCH, POST, PUT\r\n',
  );
}

function sayAndEnd(
  socket: Duplex,
  httpStatus: number,
  error: RegistryError,
  requestId: string,
  moreHeaders = '',
): void {
  socket.on('error', () => socket.destroy());
  const body = JSON.stringify(errorBody(error, requestId));
  socket.end(
    `HTTP/1.1 ${httpStatus} ${STATUS_CODES[httpStatus] ?? ''}\r\ncontent-type: application/json; charset=utf-8\r\n` +
      `content-length: ${Buffer.byteLength(body)}\r\nx-request-id: ${requestId}\r\nx-manifest-index: 0\r\n${moreHeaders}connection: close\r\n\r\n${body}`,
  );
  // The socket is destroyed after a delay. Destroying it at once could discard the response, and waiting for the client
  // could keep this member from stopping.
  const timer = setTimeout(() => socket.destroy(), lingerMs);
  socket.once('close', () => clearTimeout(timer));
}

function describeBroken(code: string | undefined): BrokenRequest {
  switch (code) {
    case 'HPE_HEADER_OVERFLOW':
      return {
        httpStatus: 431,
        code: 'payload_too_large',
        message: headTooLongMessage,
      };
    case 'ERR_HTTP_REQUEST_TIMEOUT':
      return { httpStatus: 408, code: 'service_unavailable', message: 'The request did not arrive in time. Retry.' };
    default:
      return { httpStatus: 400, code: 'validation_error', message: 'This is not a valid HTTP/1.1 request.' };
  }
}
