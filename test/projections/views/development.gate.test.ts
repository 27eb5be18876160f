/** A failure in development leads a report only where nothing more important runs. */

import { beforeEach, expect, test } from 'vitest';
import { troubleText } from '../../../src/cli/terminal/overview.ts';
import { makingOverview } from '../../../src/projections/views/overview-maker.ts';
import { inOneGo } from '../../../src/shared/base/slices.ts';
import type { Environment } from '../../../src/shared/replicated/records.ts';
import { Incidents } from '../../harness/incidents.ts';

let stage: Incidents;

beforeEach(() => {
  stage = new Incidents();
  stage.start('manifest/node-1');
  stage.start('manifest-agent/laptop');
});

function readOverview(environment?: Environment) {
  const { catalog, position, rosters } = stage.state;
  return inOneGo(makingOverview(catalog, position, stage.history.recent, { rosters, environment })).value;
}

function fail(service: string, environment: Environment): void {
  stage.start(`${service}/${environment}`, { environment });
  stage.wait(100);
  stage.crash(`${service}/${environment}`);
}

test('leads the status of a cluster that has only development', () => {
  fail('web', 'development');
  expect(troubleText(readOverview())).toBe('web is down in development.');
});

test.each([
  ['development', {}],
  ['development', { environment: 'production' }],
  ['development-anna', {}],
] as const)('a failure in %s is listed, but does not lead, beside a healthy %o', (environment, metadata) => {
  stage.start('web/server', metadata);
  fail('web', environment);
  expect(troubleText(readOverview())).toBeNull();
  expect(readOverview().problems).toMatchObject([{ service: 'web', verdict: { environment, state: 'down' } }]);
  expect(troubleText(readOverview(environment))).toBe('web is down.');
});

test('a service that has vanished from development does not lead beside production', () => {
  stage.start('shop');
  stage.start('web', { environment: 'development' });
  stage.wait(4_000);
  stage.stop('web');
  expect(readOverview().vanished_services).toMatchObject([{ service: 'web' }]);
  expect(troubleText(readOverview())).toBeNull();
});

test('production leads if it fails together with development', () => {
  fail('api', 'development');
  fail('web', 'development');
  fail('web', 'production');
  expect(troubleText(readOverview())).toBe('web is down.');
  expect(readOverview().problems.map(({ service }) => service)).toEqual(['web', 'api']);
});

test('a worse failure in development does not hide one in staging', () => {
  stage.start('web/server');
  stage.start('web/other', { environment: 'staging' });
  fail('web', 'development');
  stage.start('web/second', { environment: 'staging' });
  stage.wait(900);
  stage.crash('web/second');
  expect(troubleText(readOverview())).toBe('web is partly down in staging.');
});

test('the members and the nodes do not put production in use', () => {
  fail('pay', 'staging');
  expect(readOverview().environments).toEqual([{ environment: 'staging', services: 0, problems: 1 }]);
  stage.start('web/live');
  expect(readOverview().environments?.[0]).toEqual({ environment: 'production', services: 1, problems: 0 });
});
