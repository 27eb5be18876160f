import { parseConsistency } from '../../../shared/model/queries/queries.ts';
import { maxChangeRequestBytes } from '../../../shared/model/validation/source-requests.ts';
import { pathParameter, queryOf, refuseOtherParameters } from '../http/requests.ts';
import type { RestRequest, Route } from '../http/route.ts';
import { operations } from '../operations.ts';
import { changeSource, deleteSource, listSources, openSource } from './contract/source-operations.ts';
import { sayHowFresh, sendJson } from './reads.ts';
import { row, writeRoute } from './uncached-routes.ts';

export const sourceRoutes: readonly Route[] = [
  writeRoute(openSource, sourceIn),
  { ...writeRoute(changeSource, sourceIn), bodyBytes: maxChangeRequestBytes },
  writeRoute(deleteSource, sourceIn),
  row(listSources, async (request, reply) => {
    refuseOtherParameters(request, listSources.query);
    const consistency = parseConsistency(queryOf(request).consistency);
    const result = await request.call.run(operations.sources, undefined, { consistency });
    sayHowFresh(reply, result);
    return sendJson(request, reply, { sources: result.value });
  }),
];

function sourceIn(request: RestRequest): Readonly<Record<string, string>> {
  return { name: pathParameter(request, 'name') };
}
