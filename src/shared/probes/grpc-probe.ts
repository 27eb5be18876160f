import { connect, type IncomingHttpHeaders } from 'node:http2';
import type { Check, CheckResult } from '../replicated/checks/checks.ts';
import { endpointText } from '../replicated/endpoints.ts';
import type { Attempt } from './attempt.ts';
import { maxResponseBytes } from './http-probe.ts';

/** The names of the values of `grpc.health.v1.HealthCheckResponse.status`, by their number. */
const servingStatuses = ['UNKNOWN', 'SERVING', 'NOT_SERVING', 'SERVICE_UNKNOWN'];

/** The outputs for the gRPC status codes that have a special meaning in a health check. */
const failures: Readonly<Record<string, string>> = {
  5: 'NOT_FOUND: the target does not know this service',
  12: 'UNIMPLEMENTED: the target has no health service',
};

/** Each gRPC message begins with one byte that says whether it is compressed, and four bytes for its length. */
const prefixBytes = 5;

/**
 * Calls `grpc.health.v1.Health/Check` once, directly over HTTP/2. A channel of grpc-js would retry, and would resolve the name
 * again without the target rule.
 */
export function probeGrpc({ target, tls = false }: Check, attempt: Attempt): Promise<CheckResult> {
  return new Promise((resolve, fail) => {
    const origin = `${tls ? 'https' : 'http'}://${endpointText(attempt.endpoint)}`;
    const session = connect(origin, { createConnection: () => attempt.connect(tls, 'h2') }).on('error', fail);
    const call = session.request({
      ':method': 'POST',
      ':path': '/grpc.health.v1.Health/Check',
      'content-type': 'application/grpc',
      te: 'trailers',
    });
    let headers: IncomingHttpHeaders = {};
    let response = Buffer.alloc(0);
    const note = (more: IncomingHttpHeaders) => {
      headers = { ...headers, ...more };
    };
    call.on('response', note).on('trailers', note);
    call.on('data', (bytes: Buffer) => {
      response = Buffer.concat([response, bytes]);
      if (response.length > maxResponseBytes) call.destroy();
    });
    call.on('error', (error: Error) => fail(error.cause ?? error));
    call.on('close', () => {
      resolve(resultOf(String(headers['grpc-status']), response));
      session.destroy();
    });
    const service = target.replace(/^[^/]*\/?/, '');
    const message = requestFor(service);
    const prefix = Buffer.alloc(prefixBytes);
    prefix.writeUInt32BE(message.length, 1);
    call.end(Buffer.concat([prefix, message]));
  });
}

/** The service's name is the only field of the request, with the tag 0x0a. A protobuf library would cost megabytes of memory. */
function requestFor(service: string): Buffer {
  const name = Buffer.from(service);
  const head = [0x0a];
  let rest = name.length;
  for (; rest > 0x7f; rest >>>= 7) head.push((rest & 0x7f) | 0x80);
  return Buffer.concat([Buffer.from([...head, rest]), name]);
}

function resultOf(code: string, response: Buffer): CheckResult {
  if (!/^\d{1,2}$/.test(code)) return { status: 'critical', output: 'The response is not gRPC' };
  if (code !== '0') return { status: 'critical', output: failures[code] ?? `gRPC status ${code}` };
  // The status is the only field of the response, with the tag 0x08. Protobuf omits it if it is 0.
  const serving = response[prefixBytes] === 0x08 ? servingStatuses[response[prefixBytes + 1] ?? 0] : undefined;
  return { status: serving === 'SERVING' ? 'passing' : 'critical', output: serving ?? 'UNKNOWN' };
}
