import { expect, test } from 'vitest';
import { holdersAfter } from '../../../../src/state/registry/drains/holders.ts';

const undo = { type: 'set-maintenance', name: 'billing', id: 'billing-1', draining: false } as const;

test.each(['operator', 'restart', 'maintenance'] as const)(
  "the end of a node's drain keeps the holder %s",
  (holder) => {
    expect(holdersAfter(undo, [holder, 'node'], 'node')).toEqual([holder]);
    expect(holdersAfter({ ...undo, restart: true }, [holder, 'node-restart'], 'node')).toEqual([holder]);
  },
);
