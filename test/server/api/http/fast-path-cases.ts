import { registrationWith } from '../bad-input-cases.ts';

export const request = (line: string, headers: readonly string[] = [], body = '') =>
  [`${line} HTTP/1.1`, 'Host: localhost', ...headers, '', body].join('\r\n');

const json = 'Content-Type: application/json';

export const withBody = (line: string, body: string, headers: readonly string[] = []) =>
  request(line, [json, `Content-Length: ${body.length}`, ...headers], body);

const instance = '/v1/services/billing/billing-1';
const beat = `PUT ${instance}/heartbeat`;
const registration = JSON.stringify(registrationWith({ id: 'billing-2' }));

/** Requests that the fast path serves. The registry has the instance `billing-1`. */
export const hotRequests: Readonly<Record<string, string>> = {
  'a registration': withBody('POST /v1/services', registration),
  'a registration without a version in the path': withBody('POST /services', registration),
  'an invalid registration': withBody('POST /v1/services', '{"name":"Billing"}'),
  'a registration without a body': request('POST /v1/services', [json, 'Content-Length: 0']),
  'a body that is no JSON': withBody('POST /v1/services', '{"name":'),
  'a body that is no UTF-8': withBody('POST /v1/services', '"\xff"'),
  'a body that is null': withBody(beat, 'null'),
  'a heartbeat': request(beat),
  'a heartbeat with a result': withBody('PUT /v1/heartbeat', '{"name":"billing","id":"billing-1"}', [
    'Prefer: return=representation',
  ]),
  'a heartbeat of another lease': request(`${beat}?lease_id=999`),
  'a heartbeat with a condition': request(beat, ['If-None-Match: *']),
  'a batch of heartbeats': withBody('POST /v1/heartbeats', '{"instances":[{"name":"billing","id":"gone"}]}'),
  'a deregistration': request(`DELETE ${instance}`),
  'a service': request('GET /v1/services/billing?consistency=stale&version=%5E1.0.0'),
  'a service that is not modified': request('GET /v1/services/billing', ['If-None-Match: *']),
  'a service as a list': request('GET /v1/services/billing?list=true', ['X-Manifest-Own-Environment: production']),
  'an unknown service as a list': request('GET /v1/services/mail?list=true'),
  'an unknown service': request('GET /v1/services/mail'),
  'an invalid parameter': request('GET /v1/services/billing?consistency=none'),
  'the instances of a service': request('GET /v1/services/billing/instances'),
  'an instance': request(`GET ${instance}?fields=status,version`),
  'a page of a list': request('GET /v1/services?limit=1&tag=a&cursor='),
  'the health': request('GET /v1/health', ['Connection: Keep-Alive', 'X-Request-Id: mine']),
  'a foreign host': 'GET /v1/services HTTP/1.1\r\nHost: evil.example\r\n\r\n',
  'a request in the body of a heartbeat': withBody(beat, request(`DELETE ${instance}`)),
  'a lookup through proxies': request('GET /v1/services/billing', [
    'Forwarded: for=192.0.2.1;proto=https',
    'Via: 1.1 Caddy',
    'X-Amzn-Trace-Id: Root=1-67891233-abcdef012345678912345678',
    'X-Envoy-Expected-Rq-Timeout-Ms: 15000',
    'X-Forwarded-Port: 443',
    'X-Forwarded-Scheme: https',
    'X-Forwarded-Server: proxy-1',
    'X-Real-IP: 192.0.2.1',
    'X-Scheme: https',
  ]),
  'a lookup with a trace context': request('GET /v1/services/billing', [
    'traceparent: 00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01',
    'tracestate: vendor=1',
    'baggage: tenant=a',
  ]),
  'a lookup with headers that the server does not know': request('GET /v1/services/billing', [
    'X-B3-Sampled: 1',
    'b3: 0',
    'Uber-Trace-Id: 1:2:0:1',
    'X-Tenant: a',
  ]),
  'a lookup from a page of another site': request('GET /v1/services/billing', ['Sec-Fetch-Site: cross-site']),
  'a space and a slash in a parameter': request('GET /v1/services?name=a+b/c'),
};

const hidden = request(`DELETE ${instance}`);
const length = `Content-Length: ${hidden.length}`;
const chunked = `0\r\n\r\n${hidden}`;
const hiding = (...headers: readonly string[]) => request(beat, [json, ...headers], hidden);
const hidingInChunks = (...headers: readonly string[]) =>
  request(beat, [json, `Content-Length: ${chunked.length}`, ...headers], chunked);

/** Most hide a deregistration, which one of two parsers could take for the next request (RFC 9112, 6.3 and 11.2). */
export const oddRequests: Readonly<Record<string, string>> = {
  'both Content-Length and chunks': hidingInChunks('Transfer-Encoding: chunked'),
  'an unknown transfer coding': hidingInChunks('Transfer-Encoding: xchunked'),
  'a space before the colon of Transfer-Encoding': hidingInChunks('Transfer-Encoding : chunked'),
  'a tab before chunked': hidingInChunks('Transfer-Encoding:\tchunked'),
  'Transfer-Encoding after a line feed': hidingInChunks('Accept: a\nTransfer-Encoding: chunked'),
  'Transfer-Encoding after a carriage return': hidingInChunks('Accept: a\rTransfer-Encoding: chunked'),
  'a folded line': hidingInChunks('Accept: a', ' Transfer-Encoding: chunked'),
  chunks: request(beat, [json, 'Transfer-Encoding: chunked'], `2\r\n{}\r\n${chunked}`),
  'two different lengths': hiding('Content-Length: 0', length),
  'two equal lengths': hiding(length, length),
  'a list of lengths': hiding(`Content-Length: 0, ${hidden.length}`),
  'a length with a sign': hiding(`Content-Length: +${hidden.length}`),
  'a negative length': hiding('Content-Length: -1'),
  'a length with a leading zero': hiding(`Content-Length: 0${hidden.length}`),
  'a hexadecimal length': hiding(`Content-Length: 0x${hidden.length.toString(16)}`),
  'a length that overflows': hiding('Content-Length: 18446744073709551616'),
  'an empty length': hiding('Content-Length: '),
  'a length with a space after it': hiding(`${length} `),
  'a space before the colon of Content-Length': hiding(length.replace(':', ' :')),
  'an underscore in Content-Length': hiding(length.replace('-', '_')),
  'a length that is too short': hiding('Content-Length: 2'),
  'a request in the body of a read': withBody('GET /v1/services/billing', hidden),
  'no length': hiding(),
  'a body without a type': request(beat, [length], hidden),
  'a null byte in a header': hiding('Accept: a\0b', length),
  'a header without a name': hiding(': a', length),
  'line feeds only': hiding(length).replaceAll('\r\n', '\n'),
  'an empty line first': `\r\n${request(beat)}`,
  'two spaces in the request line': request(beat.replace(' ', '  ')),
  'a method in lower case': request(beat.toLowerCase()),
  'HTTP/1.0': request(beat).replace('1.1', '1.0') + hidden,
  'a whole URL': request(`GET http://localhost${instance}`),
  'two hosts': request(beat, ['Host: localhost']),
  'no host': `${beat} HTTP/1.1\r\n\r\n`,
  'an expectation': hiding('Expect: 100-continue', length),
  'an upgrade': hiding('Connection: Upgrade', 'Upgrade: h2c'),
  'the last request of a connection': hiding('Connection: close'),
  'a second header for the connection': request(beat, ['Proxy-Connection: keep-alive']),
  'too many headers': request(
    beat,
    Array.from({ length: 100 }, (_, at) => `X${at}: a`),
  ),
  'a repeated forwarding header': request(beat, ['X-Forwarded-For: 192.0.2.1', 'X-Forwarded-For: 192.0.2.2']),
  'a compressed body': hiding('Content-Encoding: gzip', length),
  'a write of a web page': request(beat, ['Origin: http://evil.example']),
  'headers that are too long': request(beat, [`Accept: ${'a'.repeat(20_000)}`]),
  'a fixed segment in the place of an id': request('GET /v1/services/billing/dependents'),
  'an escape in the path': request('GET /v1/services/billing/%64ependents'),
  'a slash at the end': request('GET /v1/services/billing/'),
  'a repeated parameter': request(`${beat}?lease_id=1&lease_id=2`),
  'an unknown parameter': request(`${beat}?lease=1`),
  'an invalid escape in a parameter': request('GET /v1/services?tag=%FF'),
  'a long poll': request('GET /v1/services?index=0&wait=1s'),
  HEAD: request('HEAD /v1/services/billing'),
};
