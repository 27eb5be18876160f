import { expect, test } from 'vitest';
import { emptyState } from '../../../src/projections/roster/projected-state.ts';
import type { CommandResult } from '../../../src/shared/replicated/machine.ts';
import { decodeCommand } from '../../../src/state/registry/commands.ts';
import { throughSnapshot } from '../../harness/machine-driver.ts';
import { RandomLog } from './random-commands.ts';

/** Names the refusal that a caller gets for this result, or returns `null` if the write has succeeded. */
function refusalIn(result: CommandResult): string | null {
  if (result.type === 'refused') return result.code;
  if (result.type === 'keys') return result.outcome === 'applied' ? null : 'keys';
  return result.type === 'source-refused' || ('outcome' in result && result.outcome !== 'done') ? result.type : null;
}

test('a late copy of a refused command of any kind gets the same refusal and changes nothing, even after a snapshot', () => {
  const kinds = new Set<string>();
  for (const seed of [1, 2, 3]) {
    const log = new RandomLog(seed);
    let state = emptyState();
    const copies = new Map<number, { readonly bytes: Uint8Array; readonly result: CommandResult }>();
    for (let step = 0; step < 2_000; step++) {
      const bytes = log.next(state);
      const { result } = state.apply(state.appliedIndex + 1, bytes);
      if (refusalIn(result) && state.position.featureLevel > 10) copies.set(step + 20, { bytes, result });
      const copy = copies.get(step);
      if (!copy) continue;
      const kind = refusalIn(copy.result) ?? '';
      if (!kinds.has(kind)) state = throughSnapshot(state);
      kinds.add(kind);
      const again = state.apply(state.appliedIndex + 1, copy.bytes);
      expect([refusalIn(again.result), again.events], decodeCommand(copy.bytes).command.type).toEqual([kind, []]);
    }
  }
  expect([...kinds]).toEqual(
    expect.arrayContaining([
      'too_few_instances',
      'lease_mismatch',
      'service_not_found',
      'dependency_not_found',
      'forbidden',
      'keys',
      'token',
      'source-refused',
    ]),
  );
});
