import { createParser, type EventSourceMessage } from 'eventsource-parser';
import type { StreamedEvent } from '../../shared/model/queries/grouped-watch.ts';
import type { WatchedRecord } from '../../shared/model/results.ts';
import { isErrorCode, RegistryError } from '../../shared/replicated/errors.ts';
import type { InstanceRecord } from '../../shared/replicated/records.ts';
import type { HttpBody } from './http-client.ts';
import { partsOf } from './requests.ts';

/** This limit protects against a foreign server. The registry's events are much shorter. */
const maxEventCharacters = 1024 * 1024;

/** Server-Sent Events of a response body. @throws RegistryError with which the member ended the watch */
export async function* parseEvents(body: HttpBody, signal: AbortSignal): AsyncGenerator<StreamedEvent, void> {
  const decoder = new TextDecoder();
  let messages: EventSourceMessage[] = [];
  const parser = createParser({
    maxBufferSize: maxEventCharacters,
    onEvent: (message) => messages.push(message),
    onError: (error) => {
      if (error.type === 'max-buffer-size-exceeded') throw error;
    },
  });
  for await (const part of partsOf(body, signal)) {
    parser.feed(decoder.decode(part, { stream: true }));
    const arrived = messages;
    messages = [];
    for (const message of arrived) {
      const event = parseEvent(message);
      if (event) yield event;
    }
  }
}

/** Returns `null` for a type of event that only a later release of the registry knows. */
function parseEvent({ event: type, id, data }: EventSourceMessage): StreamedEvent | null {
  switch (type) {
    case 'registered':
    case 'updated':
    case 'status':
    case 'deregistered':
    case 'expired':
      return { type, revision: Number(id), record: parseFields(data, 'name', 'id') as WatchedRecord };
    case 'current':
      return { type, record: parseFields(data, 'name', 'id') as InstanceRecord };
    case 'compacted': {
      const { revision, new_cluster } = parseFields(data, 'revision');
      return { type, revision, new_cluster };
    }
    case 'synced':
    case 'progress': {
      const { revision, copy_ages, visibility } = parseFields(data, 'revision');
      return { type, revision, ...(Array.isArray(copy_ages) && { copy_ages }), ...(visibility && { visibility }) };
    }
    case 'cluster':
      return { type, revision: Number(id), event: parseFields(data, 'number', 'type') };
    case 'statuses':
      return {
        type,
        revision: Number(id),
        group: parseFields(data, 'name', 'status', 'ids', 'revisions', 'last_heartbeats_ms'),
      };
    case 'closed': {
      const { error, message, details } = JSON.parse(data);
      throw new RegistryError(isErrorCode(error) ? error : 'service_unavailable', message, { details });
    }
    default:
      return null;
  }
}

/** @throws Error if the data lacks one of the fields. The watch then continues at another member */
function parseFields(data: string, ...names: readonly string[]) {
  const fields = JSON.parse(data);
  const missing = names.find((name) => (fields?.[name] ?? null) === null);
  if (missing === undefined) return fields;
  throw new Error(`event without ${missing}`);
}
