import { expect, it } from 'vitest';
import type { InstanceRecord } from '../../src/model/records.ts';
import type { ActionKind } from '../../src/ui/pages/service/actions/actions.ts';
import { effectsOf } from '../../src/ui/pages/service/actions/effects.ts';

const REST = 'http://10.0.0.1:9000';

function instanceWith(id: string, fields: Partial<InstanceRecord> = {}): InstanceRecord {
  return { name: 'billing', id, status: 'up', interfaces: { REST }, metadata: {}, ...fields } as InstanceRecord;
}

function warningsOf(kind: ActionKind, instance: InstanceRecord, ...others: InstanceRecord[]): string[] {
  return effectsOf({ kind, instance }, [instance, ...others], 100).flatMap(({ text, isWarning }) =>
    isWarning ? text : [],
  );
}

it('warns of nothing if an equal instance stays up', () => {
  expect(warningsOf('deregister', instanceWith('a'), instanceWith('b'))).toEqual([]);
});

it("warns that a drain of the last instance hides it from Consul's API, but not from DNS", () => {
  expect(warningsOf('drain', instanceWith('a'))).toEqual([
    'This is the last instance of billing.',
    "Consul's API will find no healthy instance.",
  ]);
});

it('does not count instances that drain, fail or run in another environment', () => {
  const others = [
    instanceWith('b', { draining: true }),
    instanceWith('c', { status: 'unhealthy' }),
    instanceWith('d', { metadata: { environment: 'staging' } }),
  ];
  expect(warningsOf('drain', instanceWith('a'), ...others)).toEqual([
    'No other instance in production is up and not draining.',
  ]);
});

it('names the interfaces that only this instance offers', () => {
  expect(warningsOf('deregister', instanceWith('a', { interfaces: { REST, MCP: REST } }), instanceWith('b'))).toEqual([
    'No other instance that is up offers MCP.',
    'MCP will find no healthy instance.',
  ]);
});
