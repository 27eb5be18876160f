import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { promisify } from 'node:util';
import { expect, onTestFinished, test } from 'vitest';
import {
  clientAuthorities,
  issueClientPortCertificate,
} from '../../../src/consensus/transport/tls/client-certificates.ts';
import { directoryWith } from '../config/directories.ts';

const source = (path: string): string => new URL(`../../../src/${path}`, import.meta.url).href;

/** The probes run in a process of their own, because a process reads the store only once. */
const probing = `
  import { readCheck } from '${source('agent/services/definitions.ts')}';
  import { systemProbe } from '${source('agent/services/probing.ts')}';
  import { systemFacilities } from '${source('client/calls/facilities.ts')}';

  for (const HTTP of process.argv.slice(1)) {
    const check = readCheck({ Name: 'a', Interval: '10s', HTTP }, { isFromFile: true });
    console.log((await systemProbe(systemFacilities)(check, new AbortController().signal)).status);
  }`;

test("an HTTPS check trusts the CAs of the system's store, and no others", async () => {
  const [trusted, other] = ['a-secret-whose-ca-the-system-trusts', 'a-secret-whose-ca-nobody-has-trusted'];
  const damaged = '-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n';
  const SSL_CERT_DIR = directoryWith({ 'damaged.pem': damaged, 'own.pem': clientAuthorities([trusted]) });
  const urlWith = async (secret: string) => {
    const server = createServer(issueClientPortCertificate(secret, ['localhost']), (_, response) => response.end());
    await once(server.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(() => void server.close());
    return `https://localhost:${(server.address() as AddressInfo).port}`;
  };
  const parameters = ['--input-type=module', '--eval', probing, await urlWith(trusted), await urlWith(other)];
  const { stdout } = await promisify(execFile)(process.execPath, parameters, { env: { SSL_CERT_DIR } });
  expect(stdout).toBe('passing\ncritical\n');
});
