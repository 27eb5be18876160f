import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';
import { withOptionsOfMachine } from '../../../src/cli/setup/machine-options.ts';

const file = fileURLToPath(import.meta.url);
const stored = { 'node-id': 'node-2', host: '127.0.0.1', 'rest-port': 9500, 'tls-cert': file, 'tls-key': file };

test('a new member keeps the address, the ports and the certificate of its machine', async () => {
  const kept = { host: '127.0.0.1', restPort: '9500', tlsCert: file, tlsKey: file };
  expect(await withOptionsOfMachine({}, stored)).toEqual(kept);
});

test("the operator's flags win", async () => {
  const flags = { host: '10.0.0.9', restPort: '8500', tlsCert: 'new.pem' };
  expect(await withOptionsOfMachine(flags, { ...stored, 'peer-host': '127.0.0.1' })).toEqual(flags);
});

test('an address and a certificate that the machine has lost are omitted', async () => {
  const lost = { ...stored, host: '192.0.2.77', 'tls-key': `${file}.missing` };
  expect(await withOptionsOfMachine({}, lost)).toEqual({ restPort: '9500' });
});
