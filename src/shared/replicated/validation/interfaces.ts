/** The URI schemes that the address of a gRPC interface can have. A bare `host:port` is also valid. */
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

/**
 * The longest host name (RFC 1035, section 2.3.4) plus a port. A longer host is refused before it is parsed, because
 * the URL parser needs half a second for a host of 60 KB in Chinese.
 */
const maxHostCharacters = 253 + ':65535'.length;

const hostAndPort = /^(\[[0-9a-fA-F:.]+\]|[a-zA-Z0-9._-]+):(\d{1,5})$/;

/**
 * Matches common URLs that are certainly valid, so that they can skip the slow URL parser. They have an IPv4 address or
 * a short name without `xn--`, a port below 60,000, and a plain path.
 */
const plainUrl =
  /^https?:\/\/(?:(?:(?:1\d\d|2[0-4]\d|[1-9]?\d)\.){3}(?:1\d\d|2[0-4]\d|[1-9]?\d)|(?:(?!xn--)[a-z][a-z\d-]{0,40}\.){0,4}(?!xn--)[a-z][a-z\d-]{0,40})(?::[1-5]?\d{1,4})?(?:\/[\w/.-]*)?$/;

/**
 * Returns what is wrong with the address of an interface, or `null` if the address is valid. Only REST and gRPC
 * addresses have a required format.
 */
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
  // This pattern finds the scheme and the host at the same places as the URL parser does in an http URL.
  const [, scheme = '', host = ''] = /^([a-z\d]+:)[/\\]*(?:[^/\\?#]*@)?([^/\\?#]*)/.exec(address.toLowerCase()) ?? [];
  if (!schemes.has(scheme) || /\s/.test(address)) return null;
  if (httpSchemes.has(scheme) && host.length > maxHostCharacters) return null;
  try {
    return new URL(address);
  } catch {
    return null;
  }
}
