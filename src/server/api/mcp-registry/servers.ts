import semver from 'semver';
import { shortLine } from '../../../shared/base/text/printable.ts';
import { cursorAfter } from '../../../shared/model/queries/cursor.ts';
import { maxLimit } from '../../../shared/model/queries/query-parameters.ts';
import { reachedRecords } from '../../../shared/model/selector/reach.ts';
import type { ListQuery } from '../../../shared/model/service.ts';
import { never } from '../../../shared/model/traffic.ts';
import { conditionOfRecord } from '../../../shared/replicated/conditions.ts';
import type { InstanceRecord, Metadata } from '../../../shared/replicated/records.ts';
import { descriptionIn } from '../../../shared/search/description.ts';
import { rankForAgents } from '../../../shared/search/rank.ts';
import type { Call } from '../call.ts';
import { operations } from '../operations.ts';
import { readChangeTimes } from './change-times.ts';

/** The API requires a namespace in each name. */
export const namePrefix = 'manifest/';

const maxDescriptionCharacters = 100;
const maxVersionCharacters = 255;
const maxUrlCharacters = 500;
const maxHeaders = 30;

/** One version of a service, with the instance that editors should use. It keeps no record, which can be large. */
export interface Server extends Pick<InstanceRecord, 'name' | 'version' | 'lease_id' | 'registered_at'> {
  readonly description: string;
  readonly url: string;
  readonly usesSse: boolean;
  /** The names of the headers that the server requires. */
  readonly headers: readonly string[];
  readonly updatedAt: string;
  readonly rank: number;
  readonly isLatest?: true;
}

/**
 * Yields the servers of one service after another, sorted by name and with the highest version first. It reads pages of
 * `operations.list`, which uses the index of interfaces. A cached view would read all instances again after each
 * change.
 * @param from the name of the first service
 */
export async function* serversByService(call: Call, from?: string, services?: string[]): AsyncGenerator<Server[]> {
  const updatedAt = await readChangeTimes(call, services);
  const versions = new Map<string, Server>();
  let name = '';
  for (let cursor: string | null = from ? cursorAfter({ name: from, id: '' }) : ''; cursor !== null;) {
    // The query has no filter for the status, because with a second filter each page would count all matches.
    const query: ListQuery = { interface: 'MCP', services, cursor, limit: maxLimit };
    const { instances, next } = (await call.run(operations.list, query)).value;
    for (const server of instances.filter(isReached).flatMap((record) => serverOf(record, updatedAt(record)))) {
      if (server.name !== name && versions.size > 0) {
        yield inOrder(versions);
        versions.clear();
      }
      name = server.name;
      const chosen = versions.get(server.version);
      if (!chosen || isBetter(server, chosen)) versions.set(server.version, server);
    }
    cursor = next;
  }
  if (versions.size > 0) yield inOrder(versions);
}

/** An editor calls the URL. A record names the claims on its service, so the choice needs no record of another page. */
function isReached(record: InstanceRecord): boolean {
  return reachedRecords([record], 'plain').length > 0;
}

function serverOf(record: InstanceRecord, updatedAt: string): Server | [] {
  const { name, version, lease_id, registered_at, interfaces, metadata } = record;
  const rank = rankForAgents(conditionOfRecord(record), record);
  const address = interfaces.MCP ?? '';
  if (rank === never || version.length > maxVersionCharacters || address.length > maxUrlCharacters) return [];
  // Editors replace variables in braces, which could send a user's secrets to the server.
  if (!/^https?:\/\/[^\s{}\p{C}]+$/iu.test(address) || !URL.parse(address)) return [];
  const url = address.replace(/^https?/i, (scheme) => scheme.toLowerCase());
  const description = descriptionIn(metadata) ?? '';
  const usesSse = metadata.mcp_transport === 'sse' || /^[^?#]*[^/]\/sse\/?([?#]|$)/.test(url);
  const headers = headerNamesIn(metadata);
  return { name, version, lease_id, registered_at, updatedAt, description, url, usesSse, headers, rank };
}

/** An earlier release did not validate this key, so anything other than the name of a header is skipped. */
function headerNamesIn({ mcp_headers }: Metadata): string[] {
  const names = [mcp_headers].flat().filter((name) => typeof name === 'string');
  return [...new Set(names.filter((name) => /^[\w-]{1,128}$/.test(name)))].slice(0, maxHeaders);
}

/** The oldest lease wins, so that a new instance does not change the URL. */
function isBetter(one: Server, other: Server): boolean {
  return (one.rank - other.rank || one.lease_id - other.lease_id) < 0;
}

function inOrder(versions: ReadonlyMap<string, Server>): Server[] {
  const servers = [...versions.values()].sort((a, b) => semver.compareBuild(b.version, a.version));
  const [latest] = servers.toSorted((a, b) => a.rank - b.rank);
  return servers.map((server) => (server === latest ? { ...server, isLatest: true } : server));
}

/** Returns the `ServerResponse` of the MCP registry's API. */
export function responseOf(server: Server): object {
  const { name, version, description, url, usesSse, registered_at, updatedAt, isLatest } = server;
  // An editor asks its user for the value of a header that has none.
  const headers = server.headers.map((header) => ({ name: header, isRequired: true, isSecret: true }));
  return {
    server: {
      $schema: 'https://static.modelcontextprotocol.io/schemas/2025-12-11/server.schema.json',
      name: namePrefix + name,
      title: name,
      description: shortLine(description, maxDescriptionCharacters) || `MCP server of the service ${name}`,
      version,
      remotes: [{ type: usesSse ? 'sse' : 'streamable-http', url, ...(headers.length > 0 && { headers }) }],
    },
    _meta: {
      'io.modelcontextprotocol.registry/official': {
        status: 'active',
        publishedAt: registered_at,
        updatedAt,
        isLatest: isLatest === true,
      },
    },
  };
}
