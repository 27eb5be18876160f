import { describe, expect, test } from 'vitest';
import { HostCheck } from '../../../../src/shared/listeners/host-check.ts';

/** The server listens on the network, where other routes accept reads under any host name. */
const check = (origin: string, host: string, site?: string) => () =>
  new HostCheck(['known.example']).refuseWebPages({ origin, host, ...(site && { 'sec-fetch-site': site }) });

describe('a request for keys from a web page', () => {
  test.each([
    ['http://known.example:8500', 'known.example:8500', undefined],
    ['http://10.0.0.1:8500', '10.0.0.1:8500', undefined],
    ['http://[::1]:8500', '[::1]:8500', 'same-origin'],
    // The proxy has replaced the header Host.
    ['https://known.example', '10.0.0.1:8500', 'same-origin'],
  ])('is accepted from the own origin: %s to %s (%s)', (origin, host, site) => {
    expect(check(origin, host, site)).not.toThrow();
  });

  test.each([
    ['http://other.example', 'known.example:8500', undefined],
    ['http://known.example:3000', 'known.example:8500', undefined],
    ['http://10.0.0.2:8500', '10.0.0.1:8500', undefined],
    ['http://localhost:3000', 'localhost:8500', 'same-site'],
    ['http://known.example', 'known.example', 'cross-site'],
    ['null', 'known.example:8500', 'same-origin'],
    ['', 'known.example:8500', undefined],
    ['vscode-file://vscode-app', 'localhost:8500', undefined],
  ])('is refused from another origin: %s to %s (%s)', (origin, host, site) => {
    expect(check(origin, host, site)).toThrow('other origins');
  });

  test.each([
    ['http://other.example:8500', 'other.example:8500', undefined],
    ['https://other.example', 'other.example', 'same-origin'],
    ['https://other.example', '10.0.0.1:8500', 'same-origin'],
  ])('is refused under a host name that is not allowed: %s to %s (%s)', (origin, host, site) => {
    expect(check(origin, host, site)).toThrow('DNS rebinding');
  });
});
