/**
 * Consul reads the target of a check with Go's parser, which accepts more spellings of a host than the parser of Node.js.
 * This file rewrites those spellings before any validation, so the limits on targets see the address that a probe reaches.
 */

import { endpointOf } from '../replicated/endpoints.ts';

/** The groups are the scheme with any credentials, the host with its port, and the rest. */
const targetParts = /^(https?:\/\/(?:[^/?#]*@)?)?([^/?#]*)(.*)$/is;

/** Go takes the last colon for the start of the port, so the host of a URL can be an IPv6 address without brackets. */
const hostAndPort = /^(?:\[([^[\]]*)\]|([^[\]]*?))(?::(\+?\d*))?$/;

/**
 * Returns the target of a check in its usual spelling, such as `http://10.0.0.5:80/` for
 * `http://[10.0.0.5]:80/`. A target that Manifest can read already stays as it is, because a changed target would restart
 * a stored check. So does a target that is invalid in any spelling, which the validation then refuses.
 */
export function respellTarget(target: string): string {
  const [, start = '', authority = '', rest = ''] = targetParts.exec(target) ?? [];
  // A target without a host, such as ":8080", means localhost in Consul.
  const withHost = target.replace(/^(https?:\/\/)?:(?![^/]*@)/i, '$1localhost:');
  if (start === '' ? endpointOf(withHost) : URL.parse(withHost)) return withHost;
  const [, inBrackets, bare, port] = hostAndPort.exec(authority) ?? [];
  const given = inBrackets ?? bare;
  // Only a URL may omit its port or the brackets of an IPv6 address, and it may not omit both.
  const omissions = Number(!port) + Number(bare?.includes(':') === true);
  const isComplete = authority !== '' && omissions <= (start === '' ? 0 : 1);
  const host = given !== undefined && isComplete ? respellHost(given) : null;
  if (host === null) return target;
  return `${start}${host}${port ? `:${Number(port)}` : ''}${rest}`;
}

function respellHost(given: string): string | null {
  if (given === '') return 'localhost';
  // A zone, as in `::1%25lo`, selects the interface of a link-local address, and no probe may reach such an address.
  const withoutZone = given.includes(':') ? given.replace(/%[\w.%-]+$/, '') : given;
  // Consul reads the parts of an IPv4 address as decimal numbers, even if they have leading zeros.
  const host = withoutZone.replace(/(?<=^|:)\d+\.\d+\.\d+\.\d+$/, (ipv4) => ipv4.split('.').map(Number).join('.'));
  if (/^[\da-f:.]+$/i.test(host) && URL.parse(`http://[${host}]`)) return `[${host}]`;
  return /^[\w.-]+$/.test(host) ? host : null;
}
