import { expect, test } from 'vitest';
import { decodePemText } from '../../../../src/shared/base/text/pem-text.ts';

const pem = '-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n';

test('reads a PEM file whose comments are in Latin-1', () => {
  expect(decodePemText(Buffer.from(`friendlyName: Büro\n${pem}`, 'latin1'))).toContain(pem);
});

test('refuses a PEM file in UTF-16, and names the fix', () => {
  expect(() => decodePemText(Buffer.from(`\uFEFF${pem}`, 'utf16le'))).toThrow('save it as UTF-8');
});
