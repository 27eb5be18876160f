/** This file has the loads of calls by name, and of the reports that callers send. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { maxReportedInstances } from '../../src/shared/model/causes/call-reports.ts';
import { waitFor } from '../../test/harness/wait-for.ts';
import { failingPath, fresh, newInstance, pathOf, send, type World } from './world.ts';

/** A caller remembers its experience with 2,000 services. */
const calledPerRound = 6;

/** Many small services come and go. They fill the rosters' memory of departures, and the members' record of reports. */
export async function briefServices({ member, addresses, mockUrl }: World): Promise<void> {
  const source = fresh('source');
  const path = `/v1/sources/${source}`;
  const holder = { kind: 'soak', holder_id: randomBytes(16).toString('hex') };
  const { lease_id } = (await send(member, `PUT ${path}`, holder)).body;
  const keys = Array.from({ length: maxReportedInstances }, () => ({ name: fresh('brief'), id: `${source}-1` }));
  const put = keys.map((key) => ({
    ...key,
    version: '1.0.0',
    interfaces: { REST: mockUrl },
    metadata: { tags: [source] },
  }));
  try {
    assert.deepEqual((await send(member, `POST ${path}/changes`, { lease_id, put, in_sync: true })).body.refused, []);
    for (const { name } of keys.slice(0, calledPerRound))
      assert.match((await send(addresses.caller, `GET /${name}/`)).body, /^output-/);
    const listed: { name: string; id: string; lease_id: number }[] = (
      await send(member, `GET /v1/services?tag=${source}`)
    ).body;
    assert.equal(listed.length, keys.length);
    const instances = listed.map(({ name, id, lease_id }) => ({
      name,
      id,
      lease_id,
      calls: 9,
      failures: 1,
      failure: '503',
    }));
    await send(member, 'POST /v1/call-reports', { caller: { name: fresh('caller'), id: fresh('id') }, instances });
  } finally {
    await send(member, `POST ${path}/changes`, { lease_id, remove: keys, close: true });
    await send(member, `DELETE ${path}`);
  }
}

/** One of two instances answers 503. No call may fail, and the registry must learn of the fault. */
export async function failingCalls({ member, addresses, mockUrl }: World): Promise<void> {
  const name = fresh('service');
  const ttl = { heartbeat_interval: 30, unhealthy_after: 90, remove_after: 100 };
  const instances = [mockUrl, mockUrl + failingPath].map((REST) => ({
    ...newInstance(),
    name,
    ttl,
    interfaces: { REST },
  }));
  for (const instance of instances) await send(member, 'POST /v1/services', instance);
  const failures: unknown[] = [];
  const isReported = async (): Promise<true | undefined> => {
    for (let call = 0; call < 4; call++)
      await send(addresses.caller, `GET /${name}/`).catch((error) => failures.push(error));
    return JSON.stringify((await send(member, `GET /v1/why/${name}`)).body).includes('failing_calls') || undefined;
  };
  try {
    await waitFor(isReported, { timeoutMs: 55_000, everyMs: 2_000, what: 'an alarm about failing calls' });
    assert.deepEqual(failures, []);
  } finally {
    for (const instance of instances) await send(member, `DELETE ${pathOf(instance)}`);
  }
}
