/** Schemes under which gRPC names a target (its naming document), beside a bare `host:port`. */
const grpcSchemes: ReadonlySet<string> = new Set([
  'grpc:',
  'grpcs:',
  'http:',
  'https:',
  'dns:',
  'ipv4:',
  'ipv6:',
  'unix:',
  'tcp:',
]);

const httpSchemes: ReadonlySet<string> = new Set(['http:', 'https:']);

/** A name (RFC 1035, section 2.3.4) and a port. The URL parser needs half a second for a host of 60 KB in Chinese. */
const maxHostCharacters = 253 + ':65535'.length;

const hostAndPort = /^(\[[0-9a-fA-F:.]+\]|[a-zA-Z0-9._-]+):(\d{1,5})$/;

/** Valid for certain, so it needs no parser: an IPv4 address or a short name without `xn--`, a port below 60,000, and a plain path. */
const plainUrl =
  /^https?:\/\/(?:(?:(?:1\d\d|2[0-4]\d|[1-9]?\d)\.){3}(?:1\d\d|2[0-4]\d|[1-9]?\d)|(?:(?!xn--)[a-z][a-z\d-]{0,40}\.){0,4}(?!xn--)[a-z][a-z\d-]{0,40})(?::[1-5]?\d{1,4})?(?:\/[\w/.-]*)?$/;

/** What is wrong with an interface's address; `null` when nothing is. Only REST and gRPC have a form to check. */
export function checkInterface(type: string, address: string): string | null {
  if (type === 'REST') return checkRest(address);
  if (type === 'gRPC') return checkGrpc(address);
  return null;
}

function checkRest(address: string): string | null {
  if (plainUrl.test(address)) return null;
  return parse(address, httpSchemes) && /^https?:\/\/[^/]/i.test(address)
    ? null
    : 'must be an http or https URL such as "http://10.0.0.1:9000"';
}

function checkGrpc(address: string): string | null {
  const problem =
    'must be host:port such as "10.0.0.1:9001", or a URI such as "grpc://10.0.0.1:9001" or "dns:///host:9001"';
  const port = hostAndPort.exec(address)?.[2];
  if (port !== undefined) return Number(port) >= 1 && Number(port) <= 65_535 ? null : problem;
  const url = parse(address, grpcSchemes);
  if (!url) return problem;
  return url.host !== '' || url.pathname.length > 1 ? null : problem;
}

function parse(address: string, schemes: ReadonlySet<string>): URL | null {
  // As the URL parser divides an http URL.
  const [, scheme = '', host = ''] = /^([a-z\d]+:)[/\\]*(?:[^/\\?#]*@)?([^/\\?#]*)/.exec(address.toLowerCase()) ?? [];
  if (!schemes.has(scheme) || /\s/.test(address)) return null;
  return httpSchemes.has(scheme) && host.length > maxHostCharacters ? null : parseOrNull(address);
}

function parseOrNull(address: string): URL | null {
  try {
    return new URL(address);
  } catch {
    return null;
  }
}
