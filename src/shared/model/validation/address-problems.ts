import { isLoopback } from '../../base/loopback.ts';
import { hideSecrets } from '../../replicated/secrets.ts';

export interface AddressUse {
  /** Whether the registration came from another machine, in which case `localhost` is a mistake. */
  readonly isRemote: boolean;
  /** Whether other machines can look the address up, in which case `0.0.0.0` is a mistake of any sender. */
  readonly hasRemoteCallers?: boolean;
  /** Whether the interface needs a network address. Other interfaces can be commands, or have their own syntax. */
  readonly isEndpoint: boolean;
}

/**
 * Matches the common addresses that need no further checks: a private IPv4 address or a simple name, with a port and a
 * plain path.
 */
const ordinary =
  /^(?:https?:\/\/)?(?:(?:10|172|192)(?:\.(?:1?[1-9]?\d|10\d|2[0-4]\d|25[0-4])){3}|(?!localhost|undefined|null|none|nil|nan|dns:|ipv[46]:)[a-z][a-z\d-]*):(?:[1-9]\d{1,3}|[1-5]\d{4})(?:\/[\w/.-]*)?$/;

/** Matches a web URL, any other URL with one host and a port, or an IPv4 address with a port. */
const networkAddress =
  /^(?:(?:https?|wss?|grpcs?|tcp):\/\/\S*|[a-z][a-z\d+.-]*:\/\/(?:[^\s/@]*@)?[^\s/,:@]+:\d+(?:[/?]\S*)?|\d+(?:\.\d+){3}:\d*)$/i;

/**
 * Returns warnings about a valid address that callers probably cannot use, or that has a secret. No warning
 * contains a password.
 */
export function addressProblems(given: string, { isRemote, hasRemoteCallers, isEndpoint }: AddressUse): string[] {
  if (ordinary.test(given)) return [];
  const address = hideSecrets(given);
  const problems = address === given ? [] : [hiddenFromCallers];
  const isChecked = isEndpoint || networkAddress.test(address);
  if (isChecked && /\$[{(]|\{\{/.test(address)) return [...problems, unreplaced];
  for (const target of targetsIn(address, isEndpoint)) {
    const [, host = '', port] = /^(\[[^\]]*\]|[^:]*)(?::(.*))?$/s.exec(target) ?? [];
    const parsed = parsedHost(host);
    if (parsed !== null && (isRemote ? isOwnMachine(parsed) : hasRemoteCallers && isUnspecified(parsed))) {
      problems.push(`Other machines cannot reach this service at ${host}. Register the address of your machine.`);
    } else if (isChecked) problems.push(...hostProblems(host, parsed));
    if (isChecked && port !== undefined && !(/^\d+$/.test(port) && Number(port) >= 1 && Number(port) <= 65_535)) {
      const what = port === '' ? 'The port after the colon is empty' : 'Nobody can connect to this port';
      problems.push(`${what}. Use the port on which the service listens, from 1 to 65535.`);
    }
  }
  return [...new Set(problems)];
}

const hiddenFromCallers =
  'The address contains a password or a token, which reads hide. Give it to the callers in their own configuration.';

const unreplaced = 'The address contains a variable or placeholder that was not replaced. Use its value.';

/** Only this many hosts of an address list are checked, so that a long list takes little time. */
const maxTargets = 8;

/**
 * Returns each `host` or `host:port` in an address. It knows the target forms of gRPC's document on name resolution.
 */
function targetsIn(address: string, isEndpoint: boolean): readonly string[] {
  if (/^unix:/i.test(address)) return [];
  const [, version, list] = /^ipv([46]):\/*(.*)/is.exec(address) ?? [];
  if (list !== undefined) {
    return list.split(',', maxTargets).map((each) => (version === '6' && !each.startsWith('[') ? `[${each}]` : each));
  }
  const prefix = /^dns:(?!\d+$)(?:\/\/[^/]*\/(?=.)|\/*)|^[a-z][a-z\d+.-]*:\/\//i.exec(address)?.[0];
  const short = isEndpoint ? /^(?:https?|grpcs?|tcp):(?!\d+$)\/?/i.exec(address)?.[0] : undefined;
  const [authority = ''] = address.slice((prefix ?? short ?? '').length).split(/[/\\?#]/, 1);
  return [authority.slice(authority.lastIndexOf('@') + 1)];
}

/** The longest host name that RFC 1035, section 2.3.4 allows. The URL parser is slow with much longer names. */
const maxHostCharacters = 254;

/**
 * Returns the host as a URL parser normalises it, such as `[::1]` for `[0:0:0:0:0:0:0:1]`, or `null` if it is invalid.
 */
function parsedHost(host: string): string | null {
  if (host.length > maxHostCharacters) return null;
  // A name in which no part begins with a digit cannot be a form of an IPv4 address.
  if (/^[a-z][a-z\d-]*(\.[a-z][a-z\d-]*)*$/.test(host)) return host;
  // An IPv6 zone such as %eth0 is removed first, because URLs do not allow zones.
  const url = `http://${host.replace(/%[^\]]*\]$/, ']')}`;
  return URL.parse(url)?.hostname.replace(/\.$/, '') ?? null;
}

function isUnspecified(parsed: string): boolean {
  return parsed === '0.0.0.0' || parsed === '[::]';
}

function isOwnMachine(parsed: string): boolean {
  return isLoopback(parsed) || /^(0\.0\.0\.0|\[::(ffff:(0:0|7f[\da-f]{2}:[\da-f]+))?\])$/.test(parsed);
}

function hostProblems(host: string, parsed: string | null): string[] {
  const fix = 'Use the name or IP address of the machine.';
  if (/[${}<>]|%[a-z_]\w*%/i.test(host) && !/^(%[\da-f]{2})+$/i.test(host)) return [unreplaced];
  if (/^(null|none|nil|nan)$/i.test(host) || /(^|[.-])(undefined|None)([.-]|$)/.test(host)) {
    return [`The host "${host}" contains what a program prints for a missing value. ${fix}`];
  }
  if (parsed === null || !/^(\[.*\]|(?!-)[\w-]+(\.[\w-]+)*)$/.test(parsed)) {
    return [`"${host}" is not a valid host. ${fix}`];
  }
  if (/^[\d.]+$/.test(parsed) && parsed !== host.replace(/\.$/, '')) {
    return [`Some clients read the host "${host}" as ${parsed}, and others reject it. ${fix}`];
  }
  const isGroup = /^((0|22[4-9]|23\d)(\.\d+){3}|255\.255\.255\.255|\[ff[\da-f]{2}:.*)$/.test(parsed);
  return isGroup && parsed !== '0.0.0.0' ? [`${host} is not the address of one machine. ${fix}`] : [];
}
