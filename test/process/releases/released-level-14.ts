/** Checks what the writers of level 14 in scripts/release/ have left behind. */

import { expect } from 'vitest';
import { restoringState } from '../../../src/projections/roster/projected-state.ts';
import { inOneGo } from '../../../src/shared/base/slices.ts';
import type { InstanceRecord } from '../../../src/shared/replicated/records.ts';
import type { RegistryCapture } from '../../../src/state/registry/snapshot.ts';
import { instancesIn } from '../../harness/machine-driver.ts';
import { callAsAdmin } from '../../harness/released-level-9.ts';
import { call } from '../../harness/rest.ts';

const prefixes = ['in-snapshot', 'in-log'];

/** Shows that a round has reached the rules for servers and dead ids, which some of its steps only do if they are quick. */
export function expectServersAndRosters(capture: RegistryCapture, prefix: string): void {
  const instances = instancesIn(capture);
  const drainedOf = (kind: string) =>
    instances
      .filter(({ registration, maintenance }) => registration.name === `${kind}-${prefix}` && maintenance?.draining)
      .map(({ registration }) => registration.id);
  expect(drainedOf('workers')).toEqual(['a1', 'a2', 'a3']);
  expect(drainedOf('replaced-workers')).toEqual(['c1', 'c2']);
  expect(drainedOf('renewed-workers')).toEqual(['a2', 'a3']);
  expect(drainedOf('named-once')).toEqual([]);
  expect(drainedOf('named-twice')).toEqual(['a2', 'a3']);
  expect(drainedOf('silent-worker')).toEqual([]);
  expect(drainedOf('silent-server')).toEqual(['a2']);
  expect(drainedOf('further')).toEqual(['preview']);
  const removedWorkers = capture.tombstones.filter(({ name }) => name.endsWith(`-workers-${prefix}`));
  expect(removedWorkers.map(({ drain }) => drain)).toEqual(Array(5).fill(undefined));

  const { rosters } = inOneGo(restoringState(capture));
  const of = (kind: string) => rosters.of(`${kind}-${prefix}`);
  const vacanciesOf = (kind: string) =>
    of(kind)[0]
      ?.vacancies.all()
      .map(({ of, kind }) => `${of.id} ${kind}`);
  expect(vacanciesOf('dead')).toEqual(['successor planned']);
  expect(vacanciesOf('dead-worker')).toEqual(['a1 planned']);
  expect(vacanciesOf('dead-restarted-worker')).toEqual(['a1 planned']);
  expect(of('taken')[0]?.notes.all()).toMatchObject([{ of: { id: 'drained' } }]);
  expect(of('emptied')).toEqual([]);
  expect(Object.fromEntries(of('further').map(({ environment, usual }) => [environment, usual]))).toMatchObject({
    staging: 2,
    'staging-qa': 2,
  });
}

const idsIn = (records: readonly InstanceRecord[]): string[] => records.map(({ id }) => id).sort();

export async function expectEnvironmentsAndNames(url: string): Promise<void> {
  const get = (path: string) => callAsAdmin(url, 'GET', path);
  for (const prefix of prefixes) {
    const name = `further-${prefix}`;
    expect(idsIn(await get(`services?service=${name}`))).toEqual(['base', 'displaced']);
    expect(idsIn(await get(`services?service=${name}&environment=staging-qa`))).toEqual(['separate']);
    expect(idsIn(await get(`services?service=${name}&environment=pr-12-on-staging`))).toEqual([
      `${name}-pod`,
      'preview',
    ]);

    // A service that registers again must find its name, or it would be listed twice.
    const namesOfScripts = async () =>
      (await get(`services?name=script-${prefix}`)).map(({ name }: InstanceRecord) => name);
    const before = await namesOfScripts();
    expect(before).toEqual([`script-${prefix}------`, expect.stringMatching(/-{7}[0-9a-f]{12}$/)]);
    await callAsAdmin(url, 'PUT', 'agent/service/register', { Name: `script-${prefix}-склад`, Port: 19_499 });
    expect(await namesOfScripts()).toEqual(before);
  }
}

export async function expectReaders(
  url: string,
  secrets: Readonly<Record<string, Record<string, string>>>,
): Promise<void> {
  for (const prefix of prefixes) {
    for (const kind of ['created', 'updated', 'enrolled']) {
      const headers = { authorization: `Bearer ${secrets[prefix]?.[kind]}` };
      const get = (path: string) => call(url, 'GET', `/v1/${path}`, undefined, { headers });
      const inEnvironment = async (environment: string) =>
        idsIn((await get(`services?service=further-${prefix}&environment=${environment}`)).body);
      expect(await inEnvironment('pr-12-on-staging')).toContain('preview');
      expect(await inEnvironment('staging-qa')).toEqual([]);
      expect((await get('services/rows')).status).toBe(403);
    }
  }
}
