import { X509Certificate } from 'node:crypto';
import { expect, test } from 'vitest';
import {
  clientAuthorities,
  issueClientPortCertificate,
} from '../../../../src/consensus/transport/tls/client-certificates.ts';
import { signDeterministically } from '../../../../src/consensus/transport/tls/deterministic-signature.ts';

const secret = 'the secret of an earlier release';

/** An earlier release printed this CA for the secret, with a random serial number and signature. */
const printedEarlier = `-----BEGIN CERTIFICATE-----
MIIBsDCCAVegAwIBAgIQScFBh8xa3xqakYDFWIkfaDAKBggqhkjOPQQDAjAnMSUw
IwYDVQQDDBxNYW5pZmVzdCBDQSAyNGQ4MDEwMWI2NWJhZjk4MCAXDTcwMDEwMTAw
MDAwMFoYDzk5OTkxMjMxMjM1OTU5WjAnMSUwIwYDVQQDDBxNYW5pZmVzdCBDQSAy
NGQ4MDEwMWI2NWJhZjk4MFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAEncFNonnI
u/clvstknlMKn4nICayVAwtZIZa9tGpnHpFM6gUj8i7N8TQj13lhGqROB5VDEgVw
AiMMXzPAf/ee8aNjMGEwDwYDVR0TAQH/BAUwAwEB/zAOBgNVHQ8BAf8EBAMCAgQw
HQYDVR0OBBYEFCTYAQG2W6+YCOCXFzecy9o51BD/MB8GA1UdIwQYMBaAFCTYAQG2
W6+YCOCXFzecy9o51BD/MAoGCCqGSM49BAMCA0cAMEQCIF8HuX8vaRvPqQVYEgXD
SH5S5U2meJ/1XVTZjNmdDr+BAiA29pnype0LIemGGLFLaOYRmDC0HH1cj1xbkpNg
XtUmRQ==
-----END CERTIFICATE-----
`;

test('the CA of a secret always has the same bytes, and a valid signature', () => {
  // About one signature in a hundred has a number with a leading zero byte.
  for (let i = 0; i < 200; i++) {
    const pem = clientAuthorities([`secret ${i}`], signDeterministically);
    expect(clientAuthorities([`secret ${i}`], signDeterministically)).toBe(pem);
    const authority = new X509Certificate(pem);
    expect(authority.verify(authority.publicKey)).toBe(true);
  }
});

test('the CA that an earlier release printed still verifies the certificates of members', () => {
  const member = new X509Certificate(issueClientPortCertificate(secret, ['localhost']).cert);
  for (const authority of [printedEarlier, clientAuthorities([secret])].map((pem) => new X509Certificate(pem))) {
    expect([member.checkIssued(authority), member.verify(authority.publicKey)]).toEqual([true, true]);
  }
});

test('the signature is the one in RFC 6979, appendix A.2.5', () => {
  const key = Buffer.from('c9afa9d845ba75166b5c215767b1d6934e50c3db36e89b127b8a622b120f6721', 'hex');
  const r = 'efd48b2aacb6a8fd1140dd9cd45e81d69d2c877b56aaf991c34d0ea84eaf3716';
  const s = 'f7cb1c942d657c41d436c7a1b6e29f65f3e900dbb9aff4064dc4ab2f843acda8';
  expect(signDeterministically(Buffer.from('sample'), key).toString('hex')).toBe(`3046022100${r}022100${s}`);
});
