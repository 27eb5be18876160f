import { readGrantOf } from '../../shared/replicated/access/read-limits.ts';
import { isTokenOfNode, matchesPattern, type Rights, rightsOf } from '../../shared/replicated/access/tokens.ts';
import { matchesEnvironment } from '../../shared/replicated/environment-names.ts';

type List = readonly string[];
type Covers = (wide: string, narrow: string) => boolean;

const coversKeys: Covers = (prefix, other) => other.startsWith(prefix);
const coversEnvironments: Covers = (pattern, other) => pattern === other || matchesEnvironment(pattern, other);

/** Returns the entries of each list that the other list covers. */
function common(covers: Covers, one: List = [], other: List = []): List {
  const within = (list: List, wide: List) => list.filter((each) => wide.some((entry) => covers(entry, each)));
  return [...new Set([...within(one, other), ...within(other, one)])];
}

/** An absent limit allows everything. */
function commonLimit(covers: Covers, one: List | undefined, other: List | undefined): List | undefined {
  return one && other ? common(covers, one, other) : (one ?? other);
}

/**
 * Returns rights that neither version of a token exceeds, or `null` if the versions have no node, environment or readable
 * service in common.
 */
export function commonRights(earlier: Rights, later: Rights): Rights | null {
  if (earlier.admin || later.admin) return rightsOf(later.admin ? earlier : later);
  const both = <T>(read: (rights: Rights) => T): [T, T] => [read(earlier), read(later)];
  const write = common(matchesPattern, earlier.write, later.write);
  const environments = commonLimit(coversEnvironments, earlier.environments, later.environments);
  const seen = commonLimit(matchesPattern, ...both((each) => each.read_services && readGrantOf(each).services));
  if (environments?.length === 0 || seen?.length === 0) return null;
  if (earlier.node && later.node && !isTokenOfNode(later, earlier.node)) return null;
  const write_keys = common(coversKeys, earlier.write_keys, later.write_keys);
  const readable = common(coversKeys, ...both(({ read_keys = [], write_keys = [] }) => [...read_keys, ...write_keys]));
  // A right to write includes the right to read, so only the earlier version's own repetitions stay.
  const onlyRead = (list: List, written: List, named: List = []) =>
    list.filter((each) => named.includes(each) || !written.includes(each));
  const read_services = seen && onlyRead(seen, write, earlier.read_services);
  return rightsOf({
    write,
    admin: false,
    environments,
    read_services: read_services?.length === 0 ? seen : read_services,
    backup: earlier.backup && later.backup,
    read_keys: onlyRead(readable, write_keys, earlier.read_keys),
    write_keys,
    sources: common(matchesPattern, earlier.sources, later.sources),
    node: earlier.node ?? later.node,
  });
}
