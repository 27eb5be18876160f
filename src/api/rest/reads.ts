import { RegistryError } from '../../model/errors.ts';
import {
  holdParameters,
  parseCatalogQuery,
  parseHistoryQuery,
  parseHold,
  parseInstanceFilter,
  parseListQuery,
  parseSearchQuery,
} from '../../model/queries/queries.ts';
import type { InstanceFilter, ReadResponse, ServedOptions } from '../../model/service.ts';
import { parseInstanceId, parseName } from '../../model/validation/validation.ts';
import { clientOf } from '../admission/client-address.ts';
import type { ApiOptions } from '../api-options.ts';
import type { Closing } from '../closing.ts';
import { entityTag, namesTag } from '../http/entity-tag.ts';
import { endSignal, pathParameter, queryOf, readOptions, refuseOtherParameters } from '../http/requests.ts';
import type { RestReply, RestRequest, Route } from '../http/route.ts';
import { type ElementJson, jsonInSlices, type ListInPieces } from '../http/sliced-json.ts';
import { turnToSend } from '../request-turns.ts';
import type { Operation } from './contract/operation.ts';
import {
  getCatalog,
  getHistory,
  getInstance,
  getOverview,
  getService,
  getServiceInstances,
  listInstances,
  search,
} from './contract/read-operations.ts';
import { jsonWith, parseFields } from './fields.ts';

const recordParameters = ['consistency', 'fields'] as const;

const readParameters = [...recordParameters, ...holdParameters] as const;

/** @param closing ends long polls, which then respond with the current state */
export function readRoutes({ registry, passTokenOn }: ApiOptions, closing: Closing): Route[] {
  /** The options of a read, with long polling if the query requests it. Ends when the client disconnects. */
  const heldCallOf = (request: RestRequest, reply: RestReply): ServedOptions => {
    const hold = parseHold(queryOf(request));
    const options = readOptions(request, reply, passTokenOn);
    return hold ? { ...options, hold: { ...hold, signal: endSignal(reply, closing) } } : options;
  };
  const instancesOf = async (request: RestRequest, reply: RestReply) => {
    const name = parseName(pathParameter(request, 'name'));
    const filter = parseInstanceFilter(queryOf(request), readParameters);
    const fields = parseFields(queryOf(request));
    const result = await registry.getInstances(name, filter, heldCallOf(request, reply));
    return { name, filter, fields, result, question: [name, conditions(filter), fields] };
  };
  const row = (operation: Operation, handle: Route['handle']): Route => ({
    operation,
    admission: (request) => (queryOf(request).index === undefined ? 'other' : 'watch'),
    handle,
  });

  return [
    row(listInstances, async (request, reply) => {
      const query = parseListQuery(queryOf(request), readParameters);
      const fields = parseFields(queryOf(request));
      const result = await registry.list(query, heldCallOf(request, reply));
      const { instances, total, next } = result.value;
      reply.header('x-total-count', total);
      if (next !== null) {
        const page =
          query.cursor === undefined ? { offset: String(query.offset + instances.length) } : { cursor: next };
        reply.header('x-manifest-cursor', next);
        reply.header('link', `<${nextPage(request, { limit: String(query.limit), ...page })}>; rel="next"`);
      }
      return show(request, reply, result, ['list', conditions(query), fields], instances, jsonWith(fields));
    }),
    row(getCatalog, async (request, reply) => {
      const query = parseCatalogQuery(queryOf(request), ['consistency', ...holdParameters]);
      const result = await registry.catalog(query, heldCallOf(request, reply));
      const { services, total, next } = result.value;
      reply.header('x-total-count', total);
      if (next !== null) {
        reply.header('x-manifest-cursor', next);
        reply.header('link', `<${nextPage(request, { cursor: next })}>; rel="next"`);
      }
      return show(request, reply, result, ['catalog', conditions(query)], services);
    }),
    row(getOverview, async (request, reply) => {
      refuseOtherParameters(request, getOverview.query);
      const result = await registry.overview(heldCallOf(request, reply));
      // Problems can end with time, without a new revision.
      const problems = result.value.problems.map(({ service, kind }) => [service, kind]);
      return show(request, reply, result, ['overview', problems], result.value);
    }),
    row(getHistory, async (request, reply) => {
      const query = parseHistoryQuery(queryOf(request), ['consistency', ...holdParameters]);
      const result = await registry.history(query, heldCallOf(request, reply));
      // Members remember different parts of the past, and copy or repair older parts without a new revision.
      const { begins_after, next, searched_back_to, changes } = result.value;
      const found = [begins_after, next, searched_back_to, changes.length, changes.at(-1)?.first_revision];
      const question = ['history', conditions(query), found];
      return show(request, reply, result, question, result.value);
    }),
    row(search, async (request, reply) => {
      const query = parseSearchQuery(queryOf(request), ['consistency']);
      const result = await registry.search(query, readOptions(request, reply, passTokenOn));
      return show(request, reply, result, ['search', conditions(query)], result.value);
    }),
    row(getService, async (request, reply) => {
      const { name, filter, fields, result, question } = await instancesOf(request, reply);
      const [first, ...others] = result.value;
      if (!first)
        throw notRegistered(reply, result, `No instance of service '${name}' is registered${narrowed(filter)}.`);
      const body = others.length === 0 ? first : result.value;
      return show(request, reply, result, ['service', ...question], body, jsonWith(fields));
    }),
    row(getServiceInstances, async (request, reply) => {
      const { fields, result, question } = await instancesOf(request, reply);
      return show(request, reply, result, ['instances', ...question], result.value, jsonWith(fields));
    }),
    row(getInstance, async (request, reply) => {
      const name = parseName(pathParameter(request, 'name'));
      const id = parseInstanceId(pathParameter(request, 'id'));
      refuseOtherParameters(request, recordParameters);
      const fields = parseFields(queryOf(request));
      const result = await registry.getInstances(name, { instance_id: id }, readOptions(request, reply, passTokenOn));
      const [instance] = result.value;
      if (!instance) throw notRegistered(reply, result, `No instance '${id}' of service '${name}' is registered.`);
      return show(request, reply, result, ['instance', name, id, fields], instance, jsonWith(fields));
    }),
  ];
}

/**
 * Sends a result, or 304 if the client's copy is still current.
 *
 * @param question the query, for the tag
 * @param json of the body, or of its elements where it is a list
 */
export async function show<T extends object>(
  request: RestRequest,
  reply: RestReply,
  result: ReadResponse<unknown>,
  question: readonly unknown[],
  body: T | readonly T[] | ListInPieces,
  json?: ElementJson<T>,
): Promise<RestReply> {
  const client = clientOf(request.ip);
  await turnToSend(client);
  const tag = entityTag(result.revision, question);
  sayHowFresh(reply, result);
  // Clients may keep a copy, but must revalidate it.
  reply.header('etag', tag).header('cache-control', 'no-cache');
  if (namesTag(request.headers['if-none-match'], tag)) return reply.status(304).send();
  return reply.type('application/json; charset=utf-8').send(await jsonInSlices(body, client, json));
}

function sayHowFresh(reply: RestReply, { revision, leader, staleness_ms }: ReadResponse<unknown>): void {
  reply.header('x-manifest-index', revision);
  if (leader !== null) reply.header('x-manifest-leader', leader);
  if (staleness_ms !== null) reply.header('x-manifest-staleness-ms', staleness_ms);
}

/** An empty result has the same headers as any other. */
export function notRegistered(reply: RestReply, result: ReadResponse<unknown>, message: string): RegistryError {
  sayHowFresh(reply, result);
  return new RegistryError('service_not_found', message);
}

function narrowed(filter: InstanceFilter): string {
  const names = conditions(filter).map(([name]) => name);
  return names.length === 0 ? '' : ` that meets the conditions on ${names.join(', ')}`;
}

/** The conditions that were given, in one order whatever the order of the query string. */
export function conditions(query: object): [string, unknown][] {
  const given: [string, unknown][] = [];
  for (const name in query) {
    const value = (query as Record<string, unknown>)[name];
    if (value !== undefined) given.push([name, Array.isArray(value) ? [...new Set(value)].sort() : value]);
  }
  return given.sort(([a], [b]) => (a < b ? -1 : 1));
}

function nextPage(request: RestRequest, page: Readonly<Record<string, string>>): string {
  const [path = ''] = request.url.split('?', 1);
  const parameters = new URLSearchParams(request.url.slice(path.length + 1));
  // Otherwise each page of a long poll would wait again.
  for (const name of holdParameters) parameters.delete(name);
  for (const [name, value] of Object.entries(page)) parameters.set(name, value);
  return `${path}?${parameters}`;
}
