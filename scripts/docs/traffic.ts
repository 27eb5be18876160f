import {
  choiceOf,
  firstChoice,
  interfaceNames,
  never,
  type TrafficInterface,
  traffic,
  trafficInterfaces,
} from '../../src/shared/model/traffic.ts';
import type { Condition, TrafficState } from '../../src/shared/replicated/conditions.ts';
import { markdownTable } from './markdown.ts';

const stateNames: Readonly<Record<TrafficState, string>> = {
  up: 'up',
  warning: 'up, with a warning',
  presumed: 'presumed',
  unknown: 'unknown',
  unchecked: 'never checked',
  unhealthy: 'unhealthy',
  draining: 'draining, while another instance is up',
  maintenance: "in maintenance through Consul's API",
};

const fallbacks = ['', 'first fallback', 'second fallback', 'third fallback'];

/** The table of docs/failures-reference.md. It shows a drain in two rows, because its result depends on the other instances. */
export function trafficTable(): string {
  const rowOf = (name: string, state: TrafficState, hasOthers = false): string[] => [
    name,
    ...trafficInterfaces.map((through) => cellOf(state, through, hasOthers)),
  ];
  const rows = (Object.keys(traffic) as TrafficState[]).flatMap((state) =>
    state === 'draining'
      ? [rowOf(stateNames[state], state, true), rowOf('draining, as the last instance that is up', state)]
      : [rowOf(stateNames[state], state)],
  );
  return markdownTable([['state of the instance', ...trafficInterfaces.map((each) => interfaceNames[each])], ...rows]);
}

function cellOf(state: TrafficState, through: TrafficInterface, hasOthers: boolean): string {
  if (through === 'consul') return `\`${traffic[state].consul}\``;
  const isDrain = state === 'draining' || state === 'maintenance';
  const condition: Condition = isDrain ? { health: 'up', drain: state } : { health: state, drain: null };
  const choice = choiceOf(condition, through);
  if (choice === firstChoice) return 'yes';
  return choice === never || hasOthers ? 'no' : (fallbacks[choice - firstChoice] ?? `fallback ${choice - firstChoice}`);
}
