import { expect, it } from 'vitest';
import { nodeKey } from '../../src/shared/replicated/nodes/nodes.ts';
import type { InstanceRecord } from '../../src/shared/replicated/records.ts';
import { newRecord } from '../../src/state/registry/catalog/views.ts';
import type { ActionKind } from '../../src/ui/pages/service/actions/actions.ts';
import { effectsOf } from '../../src/ui/pages/service/actions/effects.ts';
import { Programs } from '../state/registry/drains/programs-driver.ts';

const REST = 'http://10.0.0.1:9000';

function instanceWith(id: string, fields: Partial<InstanceRecord> = {}): InstanceRecord {
  return { name: 'billing', id, status: 'up', interfaces: { REST }, metadata: {}, ...fields } as InstanceRecord;
}

function warningsOf(kind: ActionKind, instance: InstanceRecord, ...others: InstanceRecord[]): string[] {
  return effectsOf({ kind, instance }, [instance, ...others], 100).flatMap(({ text, isWarning }) =>
    isWarning ? text : [],
  );
}

function textsOfDrain(instance: InstanceRecord, ...others: InstanceRecord[]): string[] {
  return effectsOf({ kind: 'drain', instance }, [instance, ...others], 100).map(({ text }) => text);
}

it('warns of nothing if an equal instance stays up', () => {
  expect(warningsOf('deregister', instanceWith('a'), instanceWith('b'))).toEqual([]);
});

it('names the agent that registers a deregistered instance again', () => {
  const instance = instanceWith('a', { metadata: { [nodeKey]: 'web-4' } });
  expect(effectsOf({ kind: 'deregister', instance }, [instance], 100).at(-1)?.text).toMatch(
    /The agent of web-4 owns this instance.*"consul services deregister" on web-4/,
  );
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
    "Consul's API will find no healthy instance in production.",
  ]);
});

it("warns unless the leader's environment has another candidate", () => {
  const leader = instanceWith('a', { candidate: true, leader: true, lease_id: 1 });
  const staging = instanceWith('b', { candidate: true, lease_id: 2, metadata: { environment: 'staging' } });
  const others = [staging, instanceWith('c', { lease_id: 3 })];
  const candidates = [5, 4].map((lease_id) => instanceWith(`d${lease_id}`, { candidate: true, lease_id }));
  expect(effectsOf({ kind: 'drain', instance: leader }, [leader, ...others, ...candidates], 100)).toContainEqual({
    text: 'a is the leader of billing, and another candidate will take over.',
  });
  expect(warningsOf('drain', leader, ...others)).toEqual([
    'a is the leader of billing, and no other candidate can take over.',
  ]);
});

it('names the interfaces that only this instance offers', () => {
  expect(warningsOf('deregister', instanceWith('a', { interfaces: { REST, MCP: REST } }), instanceWith('b'))).toEqual([
    'No other instance that is up offers MCP.',
    'MCP will find no healthy instance.',
  ]);
});

it('predicts the decision of the guard from the greatest minimum of the environment', () => {
  const [a, b] = [instanceWith('a'), instanceWith('b', { metadata: { min_up: '2' } })];
  expect(warningsOf('drain', a, b, instanceWith('c'))).toEqual([]);
  expect(warningsOf('drain', a, b, instanceWith('c', { status: 'unknown', presumed: 'up' }))).toEqual([
    'billing needs 2 instances that are up, and only b would remain. c is unknown. The registry will refuse this drain unless you force it.',
  ]);
  expect(warningsOf('deregister', a, b)).toEqual([expect.stringContaining('does not prevent a deregistration')]);
});

it('drains all workers of a server, but deregisters only one', () => {
  const metadata = { manifest_server: 'a', min_up: 1 };
  const [one, other] = [instanceWith('a', { metadata }), instanceWith('b', { metadata })];
  expect(effectsOf({ kind: 'drain', instance: one }, [one, other], 100)[0]?.text).toContain('All 2 workers');
  expect(warningsOf('drain', one, other)).toContain('This is the last instance of billing.');
  expect(warningsOf('deregister', one, other)).toEqual([]);
});

it.each([
  ['a source', { source: 'k8s' }],
  ['a host agent', { lease_id: 1, checks: [{ id: 'serfHealth', status: 'passing' }] }],
])('drains a worker of %s alone', (_, fields) => {
  const [one, other] = ['a', 'b'].map((id) =>
    instanceWith(id, { metadata: { manifest_server: 'a' }, ...fields } as Partial<InstanceRecord>),
  ) as [InstanceRecord, InstanceRecord];
  expect(textsOfDrain(one, other)[0]).toBe('1 other instance stays up.');
});

it('names the leader among the workers that drain, and takes no presumed candidate for its successor', () => {
  const worker = { candidate: true, metadata: { manifest_server: 'a' } };
  const presumed = instanceWith('c', { candidate: true, status: 'unknown', presumed: 'up' });
  expect(
    warningsOf('drain', instanceWith('a', worker), instanceWith('b', { ...worker, leader: true }), presumed),
  ).toEqual(['b is the leader of billing, and no other candidate can take over.']);
});

it('names only the interfaces that will use a drained instance as a last resort', () => {
  const use = (...others: InstanceRecord[]) => textsOfDrain(instanceWith('a'), ...others).at(-1);
  expect(use()).toContain("and Manifest's clients and DNS will use it as a last resort.");
  expect(use(instanceWith('b', { status: 'unknown' }))).toContain("and Manifest's clients will use it as");
  expect(use(instanceWith('b'))).toContain('clients prefer the other instances');
});

it('counts each process once, and does not guess which of its ids drain', () => {
  const records = new Programs('an agent').add('a1 a2 b1 b2').listed.map(newRecord);
  expect(records).toHaveLength(4);
  for (const record of records) {
    expect(textsOfDrain(record, ...records.filter((each) => each !== record))).toEqual([
      'This process has 2 ids, and the others can drain with this one.',
      '1 other instance stays up.',
      'The drain lasts until you undrain the instance or it is deregistered.',
    ]);
  }
});
