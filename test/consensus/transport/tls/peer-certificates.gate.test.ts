import { execFileSync, spawnSync } from 'node:child_process';
import { type KeyObject, X509Certificate } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import * as der from '../../../../src/consensus/transport/tls/der.ts';
import {
  deriveAuthorityKey,
  issuePeerCertificates,
} from '../../../../src/consensus/transport/tls/peer-certificates.ts';

const secret = 'a-cluster-secret-of-43-characters-0123456789';
const scalarOf = (key: KeyObject) => Buffer.from(key.export({ format: 'jwk' }).d ?? '', 'base64url').toString('hex');

describe('the CA key', () => {
  it('is the same in every release', () => {
    expect(scalarOf(deriveAuthorityKey(secret, 'manifest'))).toBe(
      '2e8acd49b42a6c5f5a6d8f744b14df57374a5c3f609e813a72ac4c6b3e35ac7f',
    );
  });

  it('differs between secrets and between clusters', () => {
    const keys = [
      deriveAuthorityKey(secret, 'a'),
      deriveAuthorityKey(secret, 'b'),
      deriveAuthorityKey(`${secret}x`, 'a'),
    ];
    expect(new Set(keys.map(scalarOf)).size).toBe(3);
  });

  it('may begin with zeros', () => {
    const secrets = Array.from({ length: 2_000 }, (_, i) => `${'0'.repeat(32)}${i}`);
    const withZeros = secrets.filter((each) => scalarOf(deriveAuthorityKey(each, 'manifest')).startsWith('00'));
    expect(withZeros.length).toBeGreaterThan(0);
    for (const each of withZeros) {
      const { certificate, authorities } = issuePeerCertificates([each], 'manifest', 'node-1');
      const authority = new X509Certificate(authorities[0] ?? '');
      expect(new X509Certificate(certificate).verify(authority.publicKey)).toBe(true);
    }
  });
});

describe("a member's certificate", () => {
  it('is trusted by another member that derived the CA for itself', () => {
    const [one, other] = ['node-1', 'node-2'].map((name) => issuePeerCertificates([secret], 'manifest', name));
    const certificate = new X509Certificate(one?.certificate ?? '');
    const authority = new X509Certificate(other?.authorities[0] ?? '');
    expect(certificate.subject).toBe('CN=node-1');
    expect([certificate.ca, authority.ca]).toEqual([false, true]);
    expect(certificate.checkIssued(authority)).toBe(true);
    expect(certificate.verify(authority.publicKey)).toBe(true);
    expect([certificate.validFrom, certificate.validTo]).toEqual([
      'Jan  1 00:00:00 1970 GMT',
      'Dec 31 23:59:59 9999 GMT',
    ]);
  });

  it('is issued from the first secret, and those of all secrets are trusted', () => {
    const next = secret.toUpperCase();
    const { certificate, authorities } = issuePeerCertificates([secret, next], 'manifest', 'node-1');
    const trusted = authorities.map((authority) =>
      new X509Certificate(certificate).verify(new X509Certificate(authority).publicKey),
    );
    expect(trusted).toEqual([true, false]);
  });

  const hasOpenssl = spawnSync('openssl', ['version']).status === 0;
  it.runIf(hasOpenssl).each(['sslserver', 'sslclient'])('passes the strict checks of OpenSSL for %s', (purpose) => {
    const directory = mkdtempSync(join(tmpdir(), 'manifest-certificates-'));
    onTestFinished(() => rmSync(directory, { recursive: true }));
    const [leaf, authority] = [join(directory, 'leaf.pem'), join(directory, 'authority.pem')];
    const { certificate, authorities } = issuePeerCertificates([secret], 'manifest', 'n'.repeat(64));
    writeFileSync(leaf, certificate);
    writeFileSync(authority, authorities.join(''));
    const parameters = ['verify', '-x509_strict', '-purpose', purpose, '-CAfile', authority, leaf];
    expect(execFileSync('openssl', parameters, { encoding: 'utf8' })).toBe(`${leaf}: OK\n`);
  });
});

describe('the DER encoder', () => {
  it.each<[string, Buffer, string]>([
    ['a short length', der.octetString(Buffer.alloc(2, 7)), '04020707'],
    ['a length of one byte', der.octetString(Buffer.alloc(0x80)).subarray(0, 3), '048180'],
    ['a length of two bytes', der.octetString(Buffer.alloc(0x1234)).subarray(0, 4), '04821234'],
    ['an object identifier', der.objectIdentifier('1.2.840.10045.4.3.2'), '06082a8648ce3d040302'],
    ['a bit string', der.bitString([0b1000_0000], 7), '03020780'],
    ['a nested value', der.contextConstructed(0, der.integer([2])), 'a003020102'],
  ])('encodes %s', (_what, bytes, expected) => {
    expect(bytes.toString('hex')).toBe(expected);
  });
});
