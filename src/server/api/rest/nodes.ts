import { processScheduler } from '../../../shared/base/runtime/scheduler.ts';
import { type Sliced, slice } from '../../../shared/base/slices.ts';
import { NodeList } from '../../../shared/model/nodes/listed-nodes.ts';
import { allNodes } from '../../../shared/model/nodes/node-records.ts';
import type { ListQuery } from '../../../shared/model/service.ts';
import { allEnvironments } from '../../../shared/replicated/environment-names.ts';
import type { InstanceRecord } from '../../../shared/replicated/records.ts';
import { freshnessOf, refuseOtherParameters } from '../http/requests.ts';
import { type Route, route } from '../http/route.ts';
import { operations } from '../operations.ts';
import { listNodes } from './contract/read-operations.ts';
import { listPages } from './list-pages.ts';
import { show } from './reads.ts';

/** The nodes are derived from the list of instances, so a gateway can serve them too, and a token's limits apply. */
export const nodeRoutes: readonly Route[] = [
  route(listNodes, async (request, reply) => {
    refuseOtherParameters(request, listNodes.query);
    const list = (query: ListQuery) =>
      request.call.run(operations.list, { ...query, include_environment: allEnvironments }, freshnessOf(request));
    let latest = await list({ ...allNodes, limit: 1 });
    const nodes = new NodeList();
    for await (latest of latest.value.total > 0 ? listPages(list, {}) : []) {
      await processScheduler.inSlices(adding(latest.value.instances, nodes), request.call);
    }
    return show(request, reply, latest, ['nodes'], nodes.finish());
  }),
];

function* adding(records: readonly InstanceRecord[], nodes: NodeList): Sliced<void> {
  for (const record of records) {
    if (slice.isOver()) yield;
    nodes.add(record);
  }
}
