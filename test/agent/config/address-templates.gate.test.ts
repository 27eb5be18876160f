import { expect, test } from 'vitest';
import { evaluateTemplates } from '../../../src/agent/config/address-templates.ts';
import type { Machine } from '../../../src/agent/config/machine.ts';

const machine: Machine = {
  hostname: 'db-1',
  addresses: [
    { interface: 'eth1', address: '10.0.0.7', position: 2, prefixBits: 24 },
    { interface: 'eth1', address: 'fd00::7', position: 2, prefixBits: 64 },
    { interface: 'lo', address: '127.0.0.1', position: 0, prefixBits: 8 },
    { interface: 'lo', address: '::1', position: 0, prefixBits: 128 },
    { interface: 'eth0', address: '44.0.0.7', position: 1, prefixBits: 24 },
    { interface: 'eth0', address: 'fe80::1', position: 1, prefixBits: 64 },
    { interface: 'docker0', address: '172.17.0.1', position: 3, prefixBits: 16 },
    { interface: 'tailscale0', address: '100.64.0.9', position: 4, prefixBits: 32 },
  ],
  byDefault: 'eth1',
};

// Consul 1.7.3 gave these results on a machine with the interfaces above.
test.each([
  ['GetAllInterfaces | join "address" " "', '127.0.0.1 ::1 44.0.0.7 fe80::1 10.0.0.7 fd00::7 172.17.0.1 100.64.0.9'],
  ['GetPrivateInterfaces | join "address" " "', '10.0.0.7 fd00::7 172.17.0.1 100.64.0.9'],
  ['GetPublicInterfaces | join "address" " "', '44.0.0.7'],
  ['GetDefaultInterfaces | join "address" " "', '10.0.0.7 fd00::7'],
  ['GetPrivateInterfaces | exclude "type" "ipv6" | join "address" " "', '10.0.0.7 172.17.0.1 100.64.0.9'],
  ['GetPrivateInterfaces | exclude "name" "docker" | join "address" " "', '10.0.0.7 fd00::7 100.64.0.9'],
  ['GetAllInterfaces | include "network" "10.0.0.0/8" | join "address" " "', '10.0.0.7'],
  ['GetAllInterfaces | include "network" "172.17.0.0/24" | join "address" " "', ''],
  ['GetAllInterfaces | include "network" "172.31.0.0/8" | join "address" " "', '172.17.0.1'],
  ['GetAllInterfaces | include "flags" "loopback" | join "address" " "', '127.0.0.1 ::1'],
  [
    'GetAllInterfaces | include "name" "^eth" | include "flags" "forwardable|up" | join "address" " "',
    '44.0.0.7 fe80::1 10.0.0.7 fd00::7',
  ],
  [
    'GetAllInterfaces | include "name" "eth[0-4]|lo" | exclude "flags" "link-local unicast" | join "address" " "',
    '127.0.0.1 ::1 44.0.0.7 10.0.0.7 fd00::7',
  ],
  ['GetAllInterfaces | include "rfc" "1918|6598" | join "address" " "', '10.0.0.7 172.17.0.1 100.64.0.9'],
  [
    'GetAllInterfaces | include "type" "IPv4" | sort "size,address" | join "address" " "',
    '127.0.0.1 172.17.0.1 10.0.0.7 44.0.0.7 100.64.0.9',
  ],
  ['GetAllInterfaces | include "type" "IPv4" | sort "-name" | limit 2 | join "address" " "', '100.64.0.9 127.0.0.1'],
  [
    'GetAllInterfaces | sort "type,address" | offset 1 | join "address" " "',
    '44.0.0.7 100.64.0.9 127.0.0.1 172.17.0.1 ::1 fd00::7 fe80::1',
  ],
  ['GetAllInterfaces | unique "name" | join "address" " "', '127.0.0.1 44.0.0.7 10.0.0.7 172.17.0.1 100.64.0.9'],
  ['GetAllInterfaces | include "address" "^10\\\\." | join "address" " "', '10.0.0.7'],
  ['GetAllInterfaces | include "size" "16" | join "address" " "', '172.17.0.1'],
  ['GetPrivateInterfaces | attr "address"', '10.0.0.7'],
  ['GetPublicIP', '44.0.0.7'],
  ['GetPrivateIP', '10.0.0.7'],
  ['GetPrivateIPs', '172.17.0.1 10.0.0.7 100.64.0.9 fd00::7'],
  ['GetInterfaceIPs "eth"', '44.0.0.7 10.0.0.7 fe80::1 fd00::7'],
])('{{ %s }} has the same result as in Consul', (template, result) => {
  expect(evaluateTemplates(`::2 {{ ${template} }}`, machine)).toBe(`::2 ${result}`);
});

test.each([
  ['GetAllInterfaces', 'must end with attr'],
  ['GetAllInterfaces | include "name"', 'arguments of "include" must be 2'],
  ['GetAllInterfaces | include "name" "("', 'no regular expression'],
  ['GetAllInterfaces | include "network" "10/8"', 'no network'],
  ['GetAllInterfaces | include "name" "wlan" | attr "address"', 'this machine has none'],
  ['GetPrivateIP | attr "address"', 'needs a list'],
  ['constructor', 'does not support'],
])('{{ %s }} is refused', (template, text) => {
  expect(() => evaluateTemplates(`{{ ${template} }}`, machine)).toThrow(text);
});
