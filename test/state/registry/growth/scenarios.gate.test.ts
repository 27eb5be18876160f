import { expect, test } from 'vitest';
import { commandTypes } from '../../../../src/state/registry/command-table.ts';
import { Meter } from './meter.ts';
import { scenarios } from './scenarios.ts';

const size = 4;

test('the check of growth measures each type of command, and each of its entries has the intended result', () => {
  const measured = new Set<string>();
  for (const { title, fill, round } of scenarios) {
    const meter = new Meter();
    expect
      .soft(() => {
        fill(meter, size);
        round(meter, size);
        round(meter, size);
      }, title)
      .not.toThrow();
    for (const { type } of meter.costs.values()) measured.add(type);
  }
  expect(commandTypes.filter((type) => !measured.has(type))).toEqual([]);
});
