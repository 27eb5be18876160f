/** `why` explains a lookup that the boundary between environments leaves empty. */

import { beforeEach, expect, test } from 'vitest';
import { makingOverview } from '../../../src/projections/views/overview-maker.ts';
import type { Sharing } from '../../../src/projections/views/reach.ts';
import { inOneGo } from '../../../src/shared/base/slices.ts';
import { serves, verdictFor } from '../../../src/shared/model/verdict.ts';
import type { Environment } from '../../../src/shared/replicated/records.ts';
import { findingVerdict } from '../../harness/verdicts.ts';
import { World } from './verdict/world.ts';

const preview = 'pr-12-on-staging';
const [production, staging] = [{ environment: 'production' }, { environment: 'staging' }] as const;

let world: World;

beforeEach(() => {
  world = new World();
});

const summaryOf = async (service: string, environment?: string) => (await world.why(service, { environment })).summary;

function isReady(dependent: string, dependency: string, sharing?: Sharing): boolean {
  const verdictOf = (service: string) => inOneGo(findingVerdict({ ...world.records, sharing }, service));
  return serves(verdictFor(verdictOf(dependent), verdictOf(dependency)));
}

function readOverview() {
  const { records, state } = world;
  return inOneGo(makingOverview(records.catalog, state.position, records.history, records)).value;
}

function release(name: string, environment: Environment): void {
  world.apply({ type: 'expect', name, environment, count: 0 });
}

test.each([{}, production])('names the environment that has a service, and how to share it: %o', async (metadata) => {
  world.start('mail', metadata);
  world.start('mail/other', { environment: 'pr-7-on-development' });
  world.start('shop', { ...staging, dependencies: ['mail'] });
  const refusal =
    "The service 'mail' has instances in production, but a caller in staging does not reach that environment.";
  for (const summary of [await summaryOf('mail', 'staging'), await summaryOf('shop')]) {
    expect(summary).toContain('mail is missing');
    expect(summary).toContain(refusal);
    expect(summary).toContain('manifest_shared: true');
  }
  expect(await summaryOf('mail', 'production')).not.toContain('caller');
});

test.each([{}, production])('each report on a missing service says once how to end the alarm: %o', async (metadata) => {
  world.start('mail', metadata);
  world.start('shop', { ...staging, dependencies: ['mail', 'fax'] });
  const { problems } = readOverview();
  const factsOf = (name: string) =>
    problems
      .find(({ service }) => service === name)
      ?.facts?.map(({ text }) => text)
      .join(' ');
  for (const report of [factsOf('mail'), await summaryOf('mail'), await summaryOf('mail', 'staging')]) {
    expect(report?.match(/has instances in production, but a caller in staging/g)).toHaveLength(1);
    expect(report).toMatch(/manifest_shared: true.* remove it from their dependencies/);
  }
  expect(await summaryOf('mail')).toContain('It has no instance in staging,');
  expect(factsOf('fax')).toBe('It is needed by shop.');
});

test.each([{}, production])('traces a failure in staging to a shared dependency: %o', async (metadata) => {
  world.start('mail', { ...metadata, manifest_shared: true });
  world.start('shop', { ...staging, dependencies: ['mail'] });
  world.wait(100);
  expect(isReady('shop', 'mail')).toBe(true);
  expect(await summaryOf('mail', 'staging')).toMatch(/^mail is up[^.]*\.$/);
  world.crash('mail');
  world.wait(5);
  world.crash('shop');
  expect(await world.why('shop')).toMatchObject({ cause: 'dependency', cause_path: ['shop', 'mail'] });
  expect(await world.why('mail')).toMatchObject({ affected: ['shop'], verdict: { state: 'down' } });
  expect((await world.why('mail')).verdict?.others).toBeUndefined();
});

test.each([
  [staging, {}],
  [{}, staging],
] as const)('does not blame the failure of %o on an unreached instance with %o', async (caller, called) => {
  world.start('mail/own', caller);
  world.start('mail/other', called);
  world.start('shop', { ...caller, dependencies: ['mail'] });
  world.wait(100);
  world.crash('mail/other');
  world.wait(5);
  world.crash('shop');
  expect((await world.why('shop')).cause).toBe('crash');
  expect((await world.why('mail', { ...production, ...called })).affected).toEqual([]);
});

test('a dependent in staging is not ready while only the unshared instances of production serve', () => {
  world.start('mail/shared', { ...production, manifest_shared: true });
  world.start('mail/own', production);
  world.start('shop', { ...staging, dependencies: ['mail'] });
  world.lapse('mail/shared');
  expect(isReady('shop', 'mail')).toBe(false);
});

test.each([
  [undefined, 'development', false],
  ['development', 'development', true],
  ['development', 'staging', false],
  ['all', 'staging', true],
] as const)('members that share with %s give an unlabelled dependency to %s: %s', (sharing, environment, expected) => {
  world.start('mail');
  world.start('shop', { environment, dependencies: ['mail'] });
  expect(isReady('shop', 'mail', sharing)).toBe(expected);
});

test('says that the name which production keeps is empty for plain callers, until it is released', async () => {
  world.start('mail/a', production);
  world.start('mail/b', staging);
  world.start('shop', { dependencies: ['mail'] });
  world.wait(100);
  world.crash('mail/a');
  expect(isReady('shop', 'mail')).toBe(false);
  for (const service of ['mail', 'shop'])
    expect(await summaryOf(service)).toMatch(
      /has instances in staging, but production has it too or keeps its name, .* release the name with "chora-manifest expect mail 0"\./,
    );
  expect(await summaryOf('mail', 'staging')).not.toContain('release the name');
  release('mail', 'production');
  expect(isReady('shop', 'mail')).toBe(true);
  expect(await summaryOf('mail')).not.toContain('release the name');
});

test.each([
  [production, 100],
  [production, 4_000],
  [{}, 4_000],
] as const)('the overview mentions the name that %o keeps after %i s and a clean stop', (metadata, seconds) => {
  const readNotes = () => {
    const { service_notes = [], vanished_services = [] } = readOverview();
    return [...service_notes, ...vanished_services].map(({ text }) => text).join(' ');
  };
  world.start('mail/a', metadata);
  world.start('mail/b', staging);
  world.wait(seconds);
  world.stop('mail/a');
  expect(readNotes()).toMatch(/production has it too or keeps its name, .* "chora-manifest expect mail 0"\./);
  release('mail', 'production');
  expect(readNotes()).not.toContain('release the name');
});

test('says that the name which a crashed preview keeps hides its base, until it is released', async () => {
  world.start('mail/base', staging);
  world.start('mail/own', { environment: preview });
  world.start('shop', { environment: preview, dependencies: ['mail'] });
  world.wait(100);
  world.crash('mail/own');
  expect(isReady('shop', 'mail')).toBe(false);
  for (const service of ['mail', 'shop']) {
    const summary = await summaryOf(service, preview);
    expect(summary).toContain('Its callers in that preview now find no instance.');
    expect(summary).toContain(`release the name with "chora-manifest expect mail 0 --environment ${preview}".`);
  }
  for (const environment of [undefined, 'staging'])
    expect(await summaryOf('mail', environment)).not.toContain('release the name');
  release('mail', preview);
  expect(isReady('shop', 'mail')).toBe(true);
  expect(await summaryOf('mail', preview)).toMatch(/now reach staging\. mail is up in staging[^"]*$/);
});

test('says that plain callers get staging after a young instance without a label has left', async () => {
  world.start('mail/a');
  world.start('mail/b', staging);
  world.start('shop', { dependencies: ['mail'] });
  world.wait(700);
  world.lapse('mail/a');
  expect(isReady('shop', 'mail')).toBe(false);
  world.stop('mail/a');
  expect(isReady('shop', 'mail')).toBe(true);
  expect(await summaryOf('mail')).not.toContain('release the name');
});

test('the members share only those instances of production that have no label', () => {
  world.start('mail/unlabelled');
  world.start('mail/labelled', production);
  world.start('shop', { environment: 'development', dependencies: ['mail'] });
  expect(isReady('shop', 'mail', 'development')).toBe(true);
  world.lapse('mail/unlabelled');
  expect(isReady('shop', 'mail', 'development')).toBe(false);
});

test.each(['staging', 'development-anna', preview] as const)('the registry itself runs in %s', async (environment) => {
  world.start('manifest/node-1');
  world.start('shop', { environment, dependencies: ['manifest'] });
  expect(isReady('shop', 'manifest')).toBe(true);
  expect(await summaryOf('manifest', environment)).toMatch(/^manifest is up/);
  expect(await summaryOf('shop', environment)).not.toContain('manifest');
  const records = { ...world.records, environment };
  const overview = inOneGo(makingOverview(records.catalog, world.state.position, records.history, records)).value;
  expect(overview.problems).toEqual([]);
});
