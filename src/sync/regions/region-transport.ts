/**
 * This transport reads a peer region over REST. The usual transport ends a watch at an event that it cannot read, and
 * would meet the same event at each new attempt. Here such an event becomes a record with the field `unreadable`, so
 * that one broken instance does not stop the others.
 */

import type { CaSource, ClientTransport } from '../../client/calls/member.ts';
import { failureOf, partsOf, read, readText, send } from '../../client/rest/requests.ts';
import { restTransport } from '../../client/rest/rest-member.ts';
import { parametersOf } from '../../shared/model/queries/query-parameters.ts';
import type { ChangeEvent, WatchEvent } from '../../shared/model/results.ts';
import type { ClusterWatchQuery, ReadOptions } from '../../shared/model/service.ts';
import { isErrorCode, RegistryError } from '../../shared/replicated/errors.ts';
import type { RegionRecord } from './copies.ts';

/** The rest of a longer line is skipped. The events of a working registry are much shorter. */
const maxLineCharacters = 1024 * 1024;

const headers = { accept: 'text/event-stream, application/json' } as const;

export const regionTransport: ClientTransport = {
  ...restTransport,
  connect(address, ca) {
    const member = restTransport.connect(address, ca);
    const url = address.replace(/\/+$/, '').replace(/\/v1$/, '');
    return { ...member, watch: (query, options = {}) => watch(url, ca, query, options) };
  },
};

async function* watch(
  url: string,
  ca: CaSource,
  watched: ClusterWatchQuery,
  options: ReadOptions,
): AsyncGenerator<WatchEvent, void> {
  const { signal = new AbortController().signal } = options;
  const query = new URLSearchParams();
  for (const [name, value] of Object.entries(parametersOf(watched))) {
    for (const one of [value].flat()) query.append(name, String(one));
  }
  try {
    const response = await send(url, { method: 'GET', path: '/v1/watch', query, headers }, { ...options, ca }, signal);
    if (!response.body || !response.headers.get('content-type')?.startsWith('text/event-stream')) {
      read(url, response, await readText(response, signal));
      throw new RegistryError('not_found', `${url} is not a registry. Use the REST address of a member.`);
    }
    yield* eventsIn(partsOf(response.body, signal));
  } catch (error) {
    if (signal.aborted) return;
    throw error instanceof RegistryError ? error : failureOf(url, error, undefined);
  }
}

/** Parses Server-Sent Events as members write them, with one line for each field. */
export async function* eventsIn(parts: AsyncIterable<Uint8Array>): AsyncGenerator<WatchEvent, void> {
  const decoder = new TextDecoder();
  let fields: Record<string, string> = {};
  let line = '';
  for await (const part of parts) {
    const pieces = decoder.decode(part, { stream: true }).split('\n');
    for (const [at, piece] of pieces.entries()) {
      if (line.length <= maxLineCharacters) line += piece;
      if (at === pieces.length - 1) break;
      const [prefix, field] = /^(event|id|data): ?/.exec(line) ?? [];
      if (prefix && field) fields[field] = line.slice(prefix.length).trimEnd();
      else if (line === '' || line === '\r') {
        const event = parseEvent(fields);
        fields = {};
        if (event) yield event;
      }
      line = '';
    }
  }
}

/** Returns `null` for a type of event that the sync does not need. */
function parseEvent({ event: type, id, data = '' }: Readonly<Record<string, string>>): WatchEvent | null {
  switch (type) {
    case 'registered':
    case 'updated':
    case 'status':
    case 'deregistered':
    case 'expired':
      return { type, revision: parseRevision(Number(id)), record: parseRecord(data) } satisfies ChangeEvent;
    case 'current':
      return { type, record: parseRecord(data) } as WatchEvent;
    case 'compacted': {
      const { revision, new_cluster } = JSON.parse(data);
      return { type, revision: parseRevision(revision), new_cluster: new_cluster === true || undefined };
    }
    case 'synced':
    case 'progress': {
      const { revision, visibility } = JSON.parse(data);
      return { type, revision: parseRevision(revision), ...(typeof visibility === 'string' && { visibility }) };
    }
    case 'closed': {
      const { error, message } = JSON.parse(data);
      throw new RegistryError(isErrorCode(error) ? error : 'service_unavailable', String(message));
    }
    default:
      return null;
  }
}

/** @throws Error if the value is no revision, because the watch could not be resumed from it */
function parseRevision(value: unknown): number {
  if (Number.isSafeInteger(value) && (value as number) >= 0) return value as number;
  throw new Error('event without a valid revision');
}

function parseRecord(data: string): RegionRecord {
  if (data.length > maxLineCharacters / 2) return unreadable(data, 'The event is too large.');
  try {
    const record = JSON.parse(data);
    if (typeof record === 'object' && record !== null) return record;
  } catch {
    // The record is reported as unreadable below.
  }
  return unreadable(data, 'The event is not a JSON object.');
}

/** A member writes the name and the id of a record first, so they can be found without parsing the rest. */
function unreadable(data: string, reason: string): RegionRecord {
  const beginning = data.slice(0, 400);
  // `JSON.parse` copies the text. A part of `data` would keep the whole event in memory.
  const [name, id] = [/"name":("[\w-]+")/, /"id":("[\w-]+")/].map((field) =>
    JSON.parse(field.exec(beginning)?.[1] ?? '""'),
  );
  return { name, id, unreadable: reason } as RegionRecord;
}
