import { standsForNodes } from '../../replicated/nodes/nodes.ts';

export interface CountedService {
  readonly name?: string | undefined;
  readonly instances_unhealthy?: number | undefined;
}

/**
 * Returns words such as "2 nodes down" for the service that stands for the nodes. Lists of services show them in place of
 * its verdict, which leaves the failures of nodes to the reports on nodes.
 */
export function failedNodesText({ name, instances_unhealthy: failed = 0 }: CountedService): string | null {
  return standsForNodes(name) && failed > 0 ? `${failed} ${failed === 1 ? 'node' : 'nodes'} down` : null;
}
