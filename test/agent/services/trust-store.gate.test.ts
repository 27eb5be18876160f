import { once } from 'node:events';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { expect, onTestFinished, test, vi } from 'vitest';
import {
  clientAuthorities,
  issueClientPortCertificate,
} from '../../../src/consensus/transport/tls/client-certificates.ts';
import { directoryWith } from '../config/directories.ts';

test("an HTTPS check trusts the CAs of the system's store, and no others", async () => {
  const [trusted, other] = ['a-secret-whose-ca-the-system-trusts', 'a-secret-whose-ca-nobody-has-trusted'];
  const damaged = '-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n';
  vi.stubEnv('SSL_CERT_DIR', directoryWith({ 'damaged.pem': damaged, 'own.pem': clientAuthorities([trusted]) }));
  onTestFinished(() => void vi.unstubAllEnvs());
  // A process reads the store only once.
  vi.resetModules();
  const { systemProbe } = await import('../../../src/agent/services/probing.ts');
  const { readCheck } = await import('../../../src/agent/services/definitions.ts');
  const { systemFacilities } = await import('../../../src/client/calls/facilities.ts');
  const statusWith = async (secret: string) => {
    const server = createServer(issueClientPortCertificate(secret, ['localhost']), (_, response) => response.end());
    await once(server.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(() => void server.close());
    const HTTP = `https://localhost:${(server.address() as AddressInfo).port}`;
    const check = readCheck({ Name: 'a', Interval: '10s', HTTP }, { isFromFile: true });
    return (await systemProbe(systemFacilities)(check, new AbortController().signal))?.status;
  };
  expect([await statusWith(trusted), await statusWith(other)]).toEqual(['passing', 'critical']);
});
