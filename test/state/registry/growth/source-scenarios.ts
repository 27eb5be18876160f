import { expect } from 'vitest';
import type { Command } from '../../../../src/shared/replicated/machine.ts';
import type { ChangeSourceCommand, SourcePut } from '../../../../src/shared/replicated/sources/source-commands.ts';
import { defaultSourceTimes } from '../../../../src/shared/replicated/sources/sources.ts';
import { changing, opening, putOf } from '../sources/source-commands.ts';
import { native } from './instances.ts';
import { type Meter, type Scenario, times } from './meter.ts';
import { lifeOfInstance } from './service-scenarios.ts';

const name = 'east';
const quota = { instances: 1e6, bytes: 1e10 };

/** Opens the source, and returns a function that makes its changes. */
function open(meter: Meter, distance: number | undefined): (changes: Partial<ChangeSourceCommand>) => Command {
  const { result } = meter.apply(opening(name, { distance }));
  const leaseId = (result.type === 'source-opened' && result.leaseId) || 0;
  return (changes) => changing(name, leaseId, { quota, inSync: true, ...changes });
}

function expireSource(meter: Meter, afterSeconds: number): Command {
  meter.pass(afterSeconds * 1_000 + 1_000);
  return { type: 'expire', term: meter.state.position.term, items: meter.state.sources.dueAt(meter.leaseMs) };
}

function scenariosOf(title: string, distance: number | undefined, serviceOf: (n: number) => string): Scenario[] {
  const put = (n: number, version = '1.0.0'): SourcePut =>
    putOf(name, String(n), { name: serviceOf(n), version, interfaces: { REST: `http://host-${n}:80` } });
  const keyOf = ({ registration }: SourcePut) => ({ name: registration.name, id: registration.id });
  return [
    {
      title: `one instance of ${title}`,
      fill: (meter, size) => void meter.apply(open(meter, distance)({ puts: times(size, (n) => put(n)) })),
      round(meter, size) {
        meter.linear('an opening', opening(name, { distance }), { source: { instances: size } });
        const change = open(meter, distance);
        const one = { refused: [], events: 1 };
        meter.constant('a renewal', change({}), { ...one, events: 0 });
        meter.constant('a new instance', change({ puts: [put(size)] }), one);
        meter.constant('a new version of it', change({ puts: [put(size, '2.0.0')] }), one);
        meter.constant('a doubt', change({ doubts: [keyOf(put(size))] }), one);
        meter.constant('a removal', change({ removals: [keyOf(put(size))] }), one);
        lifeOfInstance(meter, native({ name: serviceOf(0), id: 'local', host: 0 }));
      },
    },
    {
      title: `batches for ${title}`,
      // One entry changes at most 1,000 copies.
      size: 100,
      fill() {},
      round(meter, size) {
        const [puts, all] = [times(size, (n) => put(n)), { events: size }];
        meter.linear('the puts of all', open(meter, distance)({ puts }), all);
        meter.linear('the removal of all', open(meter, distance)({ removals: puts.map(keyOf) }), all);
        meter.apply(open(meter, distance)({ puts }));
        meter.linear('the silence of the source', expireSource(meter, defaultSourceTimes.unknown_after), all);
        meter.linear('its return', open(meter, distance)({ puts, close: true }), all);
        meter.linear('its deletion', { type: 'delete-source', name }, { removed: size, ...all });
        expect(meter.state.storedInstances).toBe(0);
      },
    },
  ];
}

export const sourceScenarios: readonly Scenario[] = Object.entries({ 'a source': undefined, 'a region': 10 }).flatMap(
  ([source, distance]) => [
    ...scenariosOf(`${source} with one large service`, distance, () => 'web'),
    ...scenariosOf(`${source} with many services`, distance, (n) => `service-${n}`),
  ],
);
