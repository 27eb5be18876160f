/** The Python client runs the same cases, so that both clients reach the same instances. */

import { readFileSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { EnvironmentTable } from '../../src/client/discovery/environment-table.ts';
import { InstanceTable } from '../../src/client/discovery/instance-table.ts';
import { ViewScope } from '../../src/client/discovery/view-scope.ts';
import { type Caller, effectiveCaller } from '../../src/shared/model/selector/caller.ts';
import { reachedRecords } from '../../src/shared/model/selector/reach.ts';
import type { Environment, InstanceRecord } from '../../src/shared/replicated/records.ts';
import { record } from '../client/scripted-watch.ts';

interface Given extends Pick<Partial<InstanceRecord>, 'status' | 'presumed' | 'draining' | 'shared_with'> {
  readonly id: string;
  readonly environment?: Environment;
  readonly manifest_shared?: boolean | string;
}

interface Case extends Pick<InstanceRecord, 'claims' | 'caller'> {
  readonly title: string;
  readonly service?: string;
  readonly instances: readonly Given[];
  /** The ids that each caller reaches. */
  readonly reaches: Readonly<Record<string, readonly string[]>>;
}

const cases: {
  readonly reach: readonly Case[];
  readonly effectiveCaller: readonly { readonly own: Caller; readonly told?: string; readonly is: Caller }[];
} = JSON.parse(readFileSync(new URL('reach.json', import.meta.url), 'utf8'));

const idsOf = (records: Iterable<InstanceRecord>) => [...records].map(({ id }) => id).sort();

describe.for(cases.reach)('the choice $title', ({ service = 'web', instances, claims, caller, reaches }) => {
  const records = instances.map(({ id, environment, manifest_shared, ...fields }) => {
    const metadata = { environment, manifest_shared };
    return { ...record(service, id), ...fields, metadata, claims, caller } as InstanceRecord;
  });

  test('in a lookup and in a view', () => {
    const all = new InstanceTable();
    for (const each of records) all.set(each);
    for (const [own, ids] of Object.entries(reaches) as [Caller, string[]][]) {
      expect(idsOf(reachedRecords(records, own)), own).toEqual(ids.toSorted());
      const scope = new ViewScope(() => effectiveCaller(own, caller));
      expect(idsOf(new EnvironmentTable(all, scope, () => claims).shown), own).toEqual(ids.toSorted());
    }
  });
});

test.for(cases.effectiveCaller)('the caller $own, whom a member takes for $told, is $is', ({ own, told, is }) => {
  expect(effectiveCaller(own, told)).toBe(is);
});
