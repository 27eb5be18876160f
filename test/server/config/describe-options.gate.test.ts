import { describe, expect, it } from 'vitest';
import { describeOptions, warningsOf } from '../../../src/server/config/describe-options.ts';
import { type OptionSpec, optionTable, variableOf } from '../../../src/server/config/option-table.ts';
import { readOptions } from '../../../src/server/config/options.ts';

const specs: readonly OptionSpec[] = optionTable;
const secret = 'a-cluster-secret-of-43-characters-0123456789';
const read = (flags: Record<string, string>) => readOptions({ flags, environment: {} });

describe('the configuration that a member prints', () => {
  it('has every option in force, under the name by which it is given', () => {
    const described = describeOptions(read({ peers: 'node-1=a:8503,node-2=b:8503,node-3=c:8503' }));
    expect(described).toMatchObject({ 'node-id': 'node-1', 'rest-port': 8500, 'heartbeat-interval': 10 });
    expect(described.peers).toBe('node-1=a:8503,node-2=b:8503,node-3=c:8503');
    expect(Object.keys(described)).toEqual(specs.filter(({ key }) => key !== null).map(({ name }) => name));
  });

  it.each(['auth-token', 'cluster-secret'])('shows whether there is a %s and never which', (name) => {
    const described = describeOptions(read({ [name]: secret }));
    expect(described[name]).toBe('(set)');
    expect(JSON.stringify(described)).not.toContain(secret);
    expect(describeOptions(read({}))[name]).toBe('(none)');
  });
});

describe('what is allowed and deserves a warning', () => {
  const three = 'node-1=10.0.0.1:8503,node-2=10.0.0.2:8503,node-3=10.0.0.3:8503';

  it('is nothing in a cluster of three that is secure', () => {
    const options = read({ host: '10.0.0.1', peers: three, secure: 'true', 'cluster-secret': secret });
    expect(warningsOf(options)).toEqual([]);
  });

  it('is no even number of peers if the member joins a cluster, because it need not name all members', () => {
    const peers = 'node-1=10.0.0.1:8503,node-4=10.0.0.4:8503';
    const flags = { host: '10.0.0.4', 'node-id': 'node-4', join: 'true', peers, secure: 'true' };
    expect(warningsOf(read({ ...flags, 'cluster-secret': secret }))).toEqual([]);
  });

  it('is not a single peer, because others can have joined', () => {
    expect(warningsOf(read({}))).toEqual([]);
  });

  it('is a heap below the minimum', () => {
    const isWarned = (heapMiB: number) =>
      warningsOf(read({}), heapMiB * 2 ** 20).some((each) => each.includes('256 MiB'));
    expect([176, 256].map(isWarned)).toEqual([true, false]);
  });

  it.each([
    [304, 256, 'give it 512 MiB or more'],
    [1_584, 1_024, '--max-old-space-size=768'],
    [304, 512, undefined],
    // A machine with 1 GiB reports about 960 MiB.
    [816, 960, undefined],
  ])('is a heap of %i MiB in %i MiB of memory, if the system could kill the member', (heapMiB, memoryMiB, fix) => {
    const warnings = warningsOf(read({}), heapMiB * 2 ** 20, memoryMiB * 2 ** 20);
    expect(warnings.filter((each) => each.includes('can kill it'))).toEqual(fix ? [expect.stringContaining(fix)] : []);
  });

  it.each<[string, Record<string, string>, string]>([
    ['a quota above the heap limit', { 'max-state-bytes': '100000000000' }, 'raise --max-old-space-size'],
    [
      'an even number of members',
      { peers: `${three},node-4=10.0.0.4:8503` },
      '4 members tolerate no more failures than 3',
    ],
    ['a peer port that is not its own', { peers: three, 'peer-port': '9503' }, 'peer-port is 9503'],
    ['a peer port that the others cannot reach', { peers: three }, 'listens only on 127.0.0.1'],
    [
      'the address of another member',
      { peers: three, host: '10.0.0.2', 'cluster-secret': secret },
      'node-id: this member is node-1, but it listens on 10.0.0.2:8503, which peers gives to node-2',
    ],
    ['no cluster secret on loopback', { peers: three }, 'every process on this machine can act as a member'],
    ['an address that nobody else can reach', { host: '0.0.0.0' }, 'MANIFEST_REST_ADDRESS'],
    ['a token that can be guessed', { peers: three, 'auth-token': 'secret' }, 'openssl rand'],
    ['a store that forgets', { peers: three, storage: 'memory' }, 'loses all data'],
  ])('is %s', (_what, flags, warning) => {
    expect(warningsOf(read(flags)).join('\n')).toContain(warning);
  });
});

describe('the table of options', () => {
  it('gives each option a name, a variable and a place of its own', () => {
    for (const taken of [
      specs.map(({ name }) => name),
      specs.map(({ name }) => variableOf(name)),
      specs.flatMap(({ key }) => (key === null ? [] : [key])),
    ]) {
      expect(new Set(taken).size).toBe(taken.length);
    }
  });

  it('has defaults that its own schemas accept', () => {
    for (const { name, schema, fallback } of specs) {
      expect(schema.safeParse(fallback).success, name).toBe(true);
    }
  });
});
