/** The catalog counts ids. The reports show its numbers beside a verdict, so they count the ids of one process once. */

import type { CatalogNode, CatalogSummary } from '../../../shared/replicated/queries/catalog-queries.ts';
import type { ListedService } from '../../../state/registry/catalog/listed-service.ts';
import type { Row } from '../../../state/registry/catalog/rows.ts';
import type { Covers } from '../subject.ts';
import { findEarlierIds } from './surplus-ids.ts';

/** Returns the covered ids that do not count, because another id stands for the same process. */
export function findEarlierRows(service: ListedService | undefined, covers: Covers): readonly Row[] {
  const rows = [...findEarlierIds(service).keys()].flatMap((id) => service?.headerOf(id) ?? []);
  return rows.filter(({ registration }) => covers(registration.metadata.environment));
}

export function nodeWithout<Node extends Pick<CatalogNode, 'instances' | 'instances_up' | 'instances_unhealthy'>>(
  node: Node,
  earlier: readonly Row[],
): Node {
  if (earlier.length === 0) return node;
  return {
    ...node,
    instances: node.instances - earlier.length,
    instances_up: node.instances_up - countWith(earlier, 'up'),
    instances_unhealthy: node.instances_unhealthy - countWith(earlier, 'unhealthy'),
  };
}

export function summaryWithout(summary: CatalogSummary, earlier: readonly Row[]): CatalogSummary {
  if (earlier.length === 0) return summary;
  const version_counts = { ...summary.version_counts };
  for (const { registration } of earlier) {
    const count = version_counts[registration.version];
    if (count) version_counts[registration.version] = count - 1;
  }
  return {
    ...nodeWithout(summary, earlier),
    instances_unknown: summary.instances_unknown - countWith(earlier, 'unknown'),
    instances_draining: summary.instances_draining - earlier.filter(({ maintenance }) => maintenance?.draining).length,
    version_counts,
  };
}

function countWith(rows: readonly Row[], wanted: Row['status']): number {
  return rows.filter(({ status }) => status === wanted).length;
}
