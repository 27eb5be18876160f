import { processScheduler } from '../../../shared/base/runtime/scheduler.ts';
import { type Sliced, slice } from '../../../shared/base/slices.ts';
import type { CompatService } from '../../../shared/model/consul/compat-service.ts';
import { type ListedNode, NodeList } from '../../../shared/model/nodes/listed-nodes.ts';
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

/** @param view is absent at a gateway, which derives the nodes from the list of instances */
export const nodeRoutes = (view: CompatService['nodeList'] | undefined): readonly Route[] => [
  route(listNodes, async (request, reply) => {
    refuseOtherParameters(request, listNodes.query);
    const [{ call }, freshness] = [request, freshnessOf(request)];
    const list = (query: ListQuery) =>
      call.run(operations.list, { ...query, include_environment: allEnvironments }, freshness);
    // The response gets the revision of this first read, so its ETag is never newer than its content.
    const first = await list({ ...allNodes, limit: 1 });
    const send = (nodes: readonly ListedNode[]) => show(request, reply, first, ['nodes'], nodes);
    if (first.value.total === 0) return send([]);
    if (view) {
      const { value } = await call.run(operations.listing, { scope: { of: 'everything' }, view }, freshness);
      return send(value as readonly ListedNode[]);
    }
    const nodes = new NodeList((record: InstanceRecord) => record);
    for await (const { value } of listPages(list, {}))
      await processScheduler.inSlices(adding(value.instances, nodes), call);
    return send(nodes.finish());
  }),
];

function* adding(records: readonly InstanceRecord[], nodes: NodeList<InstanceRecord>): Sliced<void> {
  for (const record of records) {
    if (slice.isOver()) yield;
    nodes.add(record, record);
  }
}
