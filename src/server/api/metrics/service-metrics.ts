/**
 * Writes the text of `GET /v1/metrics/services`. It does not use the library, which renders all series without a pause,
 * and would delay heartbeats in a cluster with thousands of services.
 */

import { type Sliced, slice } from '../../../shared/base/slices.ts';
import type { ServiceState, ServiceStates } from '../../../shared/model/overview.ts';

const charactersPerPiece = 64 * 1024;

export interface ScrapedStates extends ServiceStates {
  /** The time since this member last knew that it had all changes of the cluster. */
  readonly ageMs: number;
}

interface Gauge {
  readonly name: string;
  readonly labelNames: readonly string[];
  readonly help: string;
  /** Yields the text after the name for each series, and `null` for each service or node that has no series. */
  series(report: ScrapedStates): Iterable<string | null>;
}

export const serviceGauges: readonly Gauge[] = [
  {
    name: 'manifest_service_instances',
    labelNames: ['service', 'environment', 'state'],
    help: 'Instances that are serving, draining, starting, unknown or failed; only serving is reported while it is 0',
    *series({ services }) {
      for (const each of services) {
        for (const [state, count] of Object.entries(each.instances)) {
          if (count > 0 || state === 'serving') yield `{${labelsOf(each)},state="${state}"} ${count}`;
        }
      }
    },
  },
  {
    name: 'manifest_service_min_up',
    labelNames: ['service', 'environment'],
    help: 'Minimum of serving instances, for each service that declares one',
    *series({ services }) {
      for (const each of services) yield each.minUp === undefined ? null : `{${labelsOf(each)}} ${each.minUp}`;
    },
  },
  {
    name: 'manifest_service_verdict',
    labelNames: ['service', 'environment', 'state'],
    help: '1 for the current verdict on each service',
    *series({ services }) {
      for (const each of services) yield `{${labelsOf(each)},state="${each.state}"} 1`;
    },
  },
  {
    name: 'manifest_node_state',
    labelNames: ['node', 'state'],
    help: '1 for the current state of each node: up, unknown, or down if its agent is silent or a check of the node fails',
    *series({ nodes }) {
      for (const { node, state } of nodes) yield `{node="${escaped(node)}",state="${state}"} 1`;
    },
  },
  {
    name: 'manifest_node_draining',
    labelNames: ['node'],
    help: '1 for each node that is drained or in maintenance',
    *series({ nodes }) {
      for (const { node, isDraining } of nodes) yield isDraining ? `{node="${escaped(node)}"} 1` : null;
    },
  },
  {
    name: 'manifest_service_metrics_age_seconds',
    labelNames: [],
    help: 'How old the metrics of this path can be; it grows while the member has no leader',
    series: ({ ageMs }) => [` ${ageMs / 1_000}`],
  },
];

/**
 * Returns the text in pieces, so that no step copies the whole text.
 * @param report `null` if the member has no state yet, and the gauges then have no series
 */
export function* renderingServices(report: ScrapedStates | null): Sliced<readonly Buffer[]> {
  const pieces: Buffer[] = [];
  let text = '';
  for (const { name, help, series } of serviceGauges) {
    text += `# HELP ${name} ${help}\n# TYPE ${name} gauge\n`;
    for (const rest of report ? series(report) : []) {
      if (rest !== null) text += `${name}${rest}\n`;
      if (text.length >= charactersPerPiece) {
        pieces.push(Buffer.from(text));
        text = '';
      }
      if (slice.isOver()) yield;
    }
  }
  return [...pieces, Buffer.from(text)];
}

function labelsOf({ service, environment }: ServiceState): string {
  return `service="${escaped(service)}",environment="${environment}"`;
}

function escaped(value: string): string {
  return value.replace(/["\\\n]/g, (character) => (character === '\n' ? '\\n' : `\\${character}`));
}
