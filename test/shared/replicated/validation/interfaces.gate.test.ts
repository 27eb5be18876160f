import { expect, test } from 'vitest';
import { checkInterface } from '../../../../src/shared/replicated/validation/interfaces.ts';

test('accepts the same REST addresses as the URL parser', () => {
  const hosts = [
    '10.0.0.1',
    '10.0.0.256',
    '10.0.0.08',
    '1.2.3.4.5',
    'a.b-',
    'a.1',
    'a.0x',
    'xn--0',
    'a.xn--0',
    'ab--c',
  ];
  const addresses = hosts.flatMap((host) =>
    ['', ':0', ':59999', ':65535', ':65536'].map((port) => `http://${host}${port}/v1`),
  );
  expect(addresses.filter((each) => checkInterface('REST', each) === null)).toEqual(
    addresses.filter((each) => URL.parse(each)),
  );
});
