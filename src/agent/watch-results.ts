/** Decides whether the result of a watch has changed, so that its program must run. */

import { presumedOutput } from '../shared/consul/agent-api.ts';
import type { ConfiguredWatch } from './config/agent-config.ts';

/**
 * A restart of the registry gives each instance new indexes, and removes the outputs of its checks until their next results.
 * The program of a watch often reloads a proxy, so neither counts as a change.
 * @param before the JSON of the previous result
 */
export function hasChanged(type: ConfiguredWatch['type'], before: string | undefined, now: string): boolean {
  if (before === undefined || before === now || (type !== 'service' && type !== 'checks')) return before !== now;
  const [earlier, later] = [splitOutputs(entriesIn(type, before)), splitOutputs(entriesIn(type, now))];
  const isNewOutput = (output: unknown, position: number) =>
    output !== earlier.outputs[position] && isOfResult(output) && isOfResult(earlier.outputs[position]);
  return earlier.rest !== later.rest || later.outputs.some(isNewOutput);
}

function isOfResult(output: unknown): boolean {
  return output !== '' && output !== presumedOutput;
}

interface Indexed {
  readonly CreateIndex?: number;
  readonly ModifyIndex?: number;
}

interface HealthEntry {
  readonly Node?: Indexed;
  readonly Service?: Indexed;
  readonly Checks?: readonly (Indexed & { readonly Output?: string })[];
}

function entriesIn(type: 'service' | 'checks', json: string): readonly HealthEntry[] {
  return type === 'checks' ? [{ Checks: JSON.parse(json) }] : JSON.parse(json);
}

/** Returns the outputs of all checks, and the JSON of everything else except the indexes. */
function splitOutputs(entries: readonly HealthEntry[]): {
  readonly outputs: readonly unknown[];
  readonly rest: string;
} {
  const omitted = { CreateIndex: undefined, ModifyIndex: undefined, Output: undefined };
  const parts = entries.map(({ Node, Service, Checks = [] }) => [Node, Service, ...Checks]);
  return {
    outputs: entries.flatMap(({ Checks = [] }) => Checks.map(({ Output }) => Output)),
    rest: JSON.stringify(parts.map((ofEntry) => ofEntry.map((part) => ({ ...part, ...omitted })))),
  };
}
