import { expect, test } from 'vitest';
import type { Registration } from '../../../../src/shared/replicated/records.ts';
import { checkLogged, readRegistration } from '../../../../src/state/registry/catalog/logged-rows.ts';
import { PackedRegistration, pack } from '../../../../src/state/registry/catalog/packed-registration.ts';
import { decodeCommand } from '../../../../src/state/registry/commands.ts';
import { SeededRandom } from '../../../consensus/transport/random-messages.ts';
import { entry, hashOf, MachineDriver, ttl } from '../../../harness/machine-driver.ts';

/** Most results differ from an earlier one only in the id and the addresses. The others differ narrowly. */
function randomRegistration(random: SeededRandom): Registration {
  const usually = <T>(usual: T, ...rare: [T, ...T[]]): T => (random.integer(8) === 0 ? random.oneOf(rare) : usual);
  const address = usually(
    `10.0.0.${random.integer(250)}:80`,
    'ü',
    '€',
    'a"b',
    'a\\b',
    '","metadata":{',
    'x'.repeat(1_850),
  );
  return {
    name: usually('web', 'api'),
    id: `web-${random.integer(10 ** (1 + random.integer(8)))}`,
    version: usually('1.0.0', '1.0.1'),
    interfaces: usually<Record<string, string>>({ CLI: address }, { CLI: address, ':': 'x' }, { 1: 'x', CLI: address }),
    ...usually({}, { permanent: true }, { candidate: true }),
    metadata: usually<Registration['metadata']>(
      { tags: ['a'] },
      { tags: ['b'] },
      { tags: ['a'], pod: `pod-${random.integer(100)}` },
      { tags: ['a'], note: '€', nested: { a: [{ b: 1 }] } },
      { tags: ['a'], environment: 'staging', manifest_owner_node: 'Host-1' },
    ),
    ttl: usually(ttl, { ...ttl, remove_after: 90 }),
  };
}

test.each([1, 2, 3])(
  'rows that are cut from the text give the same state as parsed registrations (seed %i)',
  (seed) => {
    const random = new SeededRandom(seed);
    const [cutting, parsing] = [new MachineDriver().state, new MachineDriver().state];
    let rows = 0;
    for (let index = 1; index <= 400; index++) {
      const command = {
        type: 'register',
        registration: randomRegistration(random),
        validateDependencies: false,
      } as const;
      const bytes = entry(`request-${index}`, command, { wallMs: index, leaseMs: index });
      const [cut, parsed] = [decodeCommand(bytes, cutting.catalog), decodeCommand(bytes)];
      if (cut.command.type === 'register' && cut.command.registration instanceof PackedRegistration) rows++;
      const [got, wanted] = [cutting.apply(index, cut), parsing.apply(index, parsed)];
      expect(JSON.stringify(got.result)).toBe(JSON.stringify(wanted.result));
      expect(cutting.catalog.registrationOf(command.registration.name, command.registration.id)).toEqual(
        command.registration,
      );
    }
    expect(rows).toBeGreaterThan(100);
    expect(cutting.storedBytes).toBe(parsing.storedBytes);
    expect(hashOf(cutting)).toBe(hashOf(parsing));
  },
);

test('the leader accepts a damaged text beside a listed instance exactly if it accepts the text alone', () => {
  const machine = new MachineDriver();
  const listed = {
    name: 'web',
    id: 'web-1',
    version: '1.0.0',
    interfaces: { REST: 'http://10.0.0.1:80' },
    metadata: { tags: ['a'] },
    ttl,
  };
  machine.apply({ type: 'register', registration: listed, validateDependencies: false });
  const text = JSON.stringify({ ...listed, id: 'web-2' });
  const verdictOn = (damaged: string, catalog?: typeof machine.state.catalog) => {
    try {
      const header = readRegistration(Buffer.from(damaged), catalog);
      checkLogged(header, catalog);
      const { start, end, memoryBytes, profile } = pack(header);
      return { text: start + end, memoryBytes, profile: profile.text };
    } catch {
      return 'refused';
    }
  };
  expect(verdictOn(text, machine.state.catalog)).toMatchObject({ text });
  for (let at = 0; at < text.length; at++) {
    for (const put of ['', '"', ',', '\\', ' ', '}', 'é', '\n', 'z', '","REST":"http://a']) {
      for (const damaged of [0, 1].map((cut) => text.slice(0, at) + put + text.slice(at + cut)))
        expect(verdictOn(damaged, machine.state.catalog), damaged).toEqual(verdictOn(damaged));
    }
  }
});
