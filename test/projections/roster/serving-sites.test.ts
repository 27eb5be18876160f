import { expect, onTestFinished, test, vi } from 'vitest';
import { shortSite } from '../../../src/projections/roster/footprint.ts';
import type { Occupant } from '../../../src/projections/roster/places.ts';
import { ServingSites } from '../../../src/projections/roster/serving-sites.ts';
import { siteOfHeader } from '../../../src/shared/replicated/drains/addresses.ts';
import { PackedRegistration } from '../../../src/state/registry/catalog/packed-registration.ts';
import { MachineDriver, registration } from '../../harness/machine-driver.ts';

/** Returns a service with an instance at each address. The id of an instance is its position. */
function serviceAt(addresses: readonly string[]) {
  const machine = new MachineDriver();
  machine.openTerm(1, false);
  for (const [at, REST] of addresses.entries()) {
    const located = { ...registration('web', `${at}`), interfaces: { REST } };
    machine.apply({ type: 'register', registration: located, validateDependencies: false });
  }
  const listed = () => machine.state.catalog.service('web')?.headers() ?? [];
  const occupants = Array.from(listed(), (each) => ({ id: each.registration.id, site: shortSite(siteOfHeader(each)) }));
  return { listed, occupants: occupants as Occupant[] };
}

test.each([
  ['the same text', 'http://10.0.0.1:80', 'http://10.0.0.1:80', true],
  ['another case, and a default port', 'http://WEB.example.com', 'web.example.com:80', true],
  ['an IPv6 address', 'http://[FD00::1]:80', '[fd00::1]:80', true],
  ['a very long host', `http://${'a'.repeat(200)}:80`, `${'a'.repeat(200)}:80`, true],
  ['another port', 'http://10.0.0.1:80', 'http://10.0.0.1:81', false],
  ['a longer host', 'http://10.0.0.1:80', 'http://10.0.0.11:80', false],
])('the first questions and the later ones find the same twins: %s', (_, one, other, areTwins) => {
  const { listed, occupants } = serviceAt([one, other]);
  const sites = new ServingSites(listed);
  for (let round = 0; round < 10; round++)
    expect(occupants.map((occupant) => sites.hasOtherThan(occupant))).toEqual([areTwins, areTwins]);
});

test('the first questions and the later ones find the same twins with another version', () => {
  const { listed, occupants } = serviceAt(['http://10.0.0.1:80', 'http://10.0.0.1:80']);
  const sites = new ServingSites(listed);
  const others = Array.from({ length: 20 }, (_, minor) => `2.${minor}.0`);
  const hasTwin = (exceptVersion: string) => sites.hasOtherThan(occupants[0] as Occupant, { exceptVersion });
  for (const other of others) expect([registration('web', '1').version, other].map(hasTwin)).toEqual([false, true]);
});

test('one question parses no address of another host, and many questions parse each address once', () => {
  const { listed, occupants } = serviceAt(Array.from({ length: 50 }, (_, at) => `http://host-${100 + at}:80`));
  const parsed = vi.spyOn(PackedRegistration.prototype, 'locate');
  onTestFinished(() => parsed.mockRestore());
  const sites = new ServingSites(listed);
  sites.hasOtherThan(occupants[0] as Occupant);
  expect(parsed).not.toHaveBeenCalled();
  for (const occupant of occupants) sites.hasOtherThan(occupant);
  expect(parsed).toHaveBeenCalledTimes(50);
});
