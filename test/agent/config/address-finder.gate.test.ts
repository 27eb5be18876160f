import { expect, test } from 'vitest';
import { addressFinder } from '../../../src/agent/config/address-finder.ts';
import { localAddresses } from '../../../src/agent/config/machine.ts';

const [lan, other, bridge, open, local] = ['10.0.0.7', '10.9.0.7', '172.17.0.1', '203.0.113.7', '127.0.0.1'];

/** The addresses of the machine, the one that leads to the members, and the one that the node must have. */
type Step = readonly [string[], string | null, string | null];

const second = '192.168.5.2';
const interfaces: Record<string, string> = { [bridge]: 'docker0', [second]: 'eth1', [local]: 'lo' };
const times = (count: number, step: Step): Step[] => Array.from({ length: count }, () => step);

test.each<[string, Step[], string?]>([
  [
    'follows the machine',
    [
      [[lan], lan, lan],
      [[bridge], null, null],
      [[bridge, other], other, other],
    ],
  ],
  [
    'is neither loopback nor a bridge before the network is up',
    [
      [[local], null, null],
      [[bridge], null, null],
      [[bridge, open], open, open],
    ],
  ],
  ['is the public one that leads to the members', [[[bridge, second, open], open, open]]],
  ['is no bridge beside a member', [[[bridge, open], local, open]]],
  ['is no bridge that an earlier release has saved', [[[bridge, open], open, open]], bridge],
  ['is that of the private network of the members', [[[lan, other], other, other]]],
  [
    'is never left for a bridge',
    [
      [[lan, bridge], local, lan],
      ...times(40, [[bridge], local, null]),
      [[bridge, lan], local, lan],
      [[bridge, other], local, other],
    ],
  ],
  [
    'is left for another network only after a flap, and until it returns',
    [
      [[lan, second], lan, lan],
      ...times(30, [[second], second, null]),
      [[second], second, second],
      [[second, lan], second, lan],
      [[second], second, null],
    ],
  ],
  [
    'stays through a restart while no name resolves',
    [
      [[second, lan], null, lan],
      [[lan, second], second, lan],
    ],
    lan,
  ],
  [
    'returns if its interface comes up after the start',
    [
      [[second], second, second],
      [[lan, second], second, lan],
    ],
    lan,
  ],
  [
    'that was saved gives way if the routes refute it',
    [
      [[bridge], null, bridge],
      [[lan, bridge], lan, lan],
    ],
    bridge,
  ],
  ['stays through a restart', [[[lan, other], other, lan]], lan],
  [
    'stays when a VPN begins',
    [
      [[lan], lan, lan],
      [[other, lan], other, lan],
    ],
  ],
  [
    'is loopback beside a member only while there is no other',
    [
      [[local], local, local],
      [[local, lan], local, lan],
    ],
  ],
])('a detected address %s', async (_, steps, saved) => {
  let now: Step;
  const find = addressFinder('detected', {
    has: (address) => now[0].includes(address),
    machine: async () => ({
      hostname: 'h',
      addresses: now[0].map((address) => ({ interface: interfaces[address] ?? 'eth0', address })),
    }),
    sources: async () => (now[1] ? [now[1]] : []),
  });
  for (now of steps) expect(await find(now === steps[0] ? saved : undefined)).toBe(now[2]);
});

test("Linux's tables show the address of a bridge without a carrier", () => {
  const routes =
    'eth0\t00000000\t0100000A\t0003\t0\t0\t0\t00000000\ndocker0\t000011AC\t00000000\t0001\t0\t0\t0\t0000FFFF\n';
  const trie = '|-- 172.17.0.0\n  /16 link UNICAST\n|-- 172.17.0.1\n  /32 host LOCAL\n';
  expect(localAddresses(routes, trie)).toEqual([{ interface: 'docker0', address: bridge }]);
});
