import {
  createECDH,
  createHash,
  createPrivateKey,
  createPublicKey,
  hkdfSync,
  type KeyObject,
  randomBytes,
  sign,
} from 'node:crypto';
import { isIP } from 'node:net';
import { shortenIpv6 } from '../../../shared/base/short-ipv6.ts';
import * as der from './der.ts';

/** The order n of the curve P-256 (NIST SP 800-186, section 3.2.1.3). */
const curveOrder = 0xffffffff00000000ffffffffffffffffbce6faada7179e84f3b9cac2fc632551n;

/** Returns a DER signature, given the 32 bytes of a private key. */
export type Signer = (message: Buffer, privateKey: Buffer) => Buffer;

/**
 * Derives a P-256 key with HKDF-SHA-256 (RFC 5869). 384 derived bits reduced modulo n - 1 give a key without measurable
 * bias (FIPS 186-5, appendix A.2.1). The derivation must never change: members of two releases have to agree on it.
 */
export function deriveKey(secret: string, salt: string, purpose: string): KeyObject {
  const bits = Buffer.from(hkdfSync('sha256', secret, salt, purpose, 48)).toString('hex');
  const scalar = (BigInt(`0x${bits}`) % (curveOrder - 1n)) + 1n;
  // A private key has exactly 32 bytes, with leading zeros (RFC 5915, section 3).
  const d = Buffer.from(scalar.toString(16).padStart(64, '0'), 'hex');
  const ecdh = createECDH('prime256v1');
  ecdh.setPrivateKey(d);
  // SEC 1, section 2.3.3: 0x04, then x and y of 32 bytes each.
  const point = ecdh.getPublicKey();
  const key = {
    kty: 'EC',
    crv: 'P-256',
    d: base64url(d),
    x: base64url(point.subarray(1, 33)),
    y: base64url(point.subarray(33)),
  };
  return createPrivateKey({ format: 'jwk', key });
}

const base64url = (bytes: Buffer) => bytes.toString('base64url');

interface CertificateRequest {
  readonly subject: string;
  readonly authorityName: string;
  readonly publicKey: KeyObject;
  readonly authorityKey: KeyObject;
  readonly isAuthority: boolean;
  /**
   * The host names and IP addresses of a server. If they are set, the certificate is for servers only, and it expires.
   */
  readonly hosts?: readonly string[];
  /** This signer always gives the same bytes for the same request. It is only for the one certificate of a CA's key. */
  readonly signReproducibly?: Signer | undefined;
}

/** Object identifiers of RFC 5280, section 4.2.1, and of RFC 5758, section 3.2. */
const oid = {
  ecdsaWithSha256: '1.2.840.10045.4.3.2',
  commonName: '2.5.4.3',
  subjectKeyIdentifier: '2.5.29.14',
  keyUsage: '2.5.29.15',
  subjectAltName: '2.5.29.17',
  basicConstraints: '2.5.29.19',
  authorityKeyIdentifier: '2.5.29.35',
  extendedKeyUsage: '2.5.29.37',
  serverAuth: '1.3.6.1.5.5.7.3.1',
  clientAuth: '1.3.6.1.5.5.7.3.2',
} as const;

/**
 * A validity period that covers every date. Whoever has the secret can issue a new certificate, so an expiry date would
 * protect nothing. 99991231235959Z means "no expiry date" (RFC 5280, section 4.1.2.5).
 */
const always = der.sequence(der.utcTime('700101000000Z'), der.generalizedTime('99991231235959Z'));

const dayMs = 86_400_000;

/**
 * Returns a short validity period, because browsers refuse server certificates that are valid for years. The period
 * begins a week ago, for clients whose clock is behind.
 */
function aroundToday(): Buffer {
  const timeIn = (days: number) => {
    const text = new Date(Date.now() + days * dayMs).toISOString().replace(/[-T:]|\.\d+/g, '');
    return text < '2050' ? der.utcTime(text.slice(2)) : der.generalizedTime(text);
  };
  return der.sequence(timeIn(-7), timeIn(30));
}

/** Encodes a host as `dNSName` or `iPAddress` (RFC 5280, section 4.2.1.6). */
function generalName(host: string): Buffer {
  if (isIP(host) === 0) return der.contextPrimitive(2, Buffer.from(host));
  if (isIP(host) === 4) return der.contextPrimitive(7, Buffer.from(host.split('.').map(Number)));
  // `URL` normalises an IPv6 address to hexadecimal groups only, without an embedded IPv4 part.
  const halves = shortenIpv6(host).split('::');
  const [first = '', last = ''] = halves.map((half) =>
    half.replace(/(\w+):?/g, (_all, group) => group.padStart(4, '0')),
  );
  return der.contextPrimitive(7, Buffer.from(first + last.padStart(32 - first.length, '0'), 'hex'));
}

/** An X.509 certificate of version 3 (RFC 5280, section 4.1), in PEM. */
export function issue(request: CertificateRequest): string {
  const { subject, authorityName, publicKey, authorityKey, isAuthority, hosts, signReproducibly } = request;
  const algorithm = der.sequence(der.objectIdentifier(oid.ecdsaWithSha256));
  const extensions = [
    criticalExtension(oid.basicConstraints, isAuthority ? der.sequence(der.boolean(true)) : der.sequence()),
    // keyCertSign is bit 5, digitalSignature is bit 0.
    criticalExtension(oid.keyUsage, isAuthority ? der.bitString([0b0000_0100], 2) : der.bitString([0b1000_0000], 7)),
    extension(oid.subjectKeyIdentifier, der.octetString(keyIdentifier(publicKey))),
    extension(
      oid.authorityKeyIdentifier,
      der.sequence(der.contextPrimitive(0, keyIdentifier(createPublicKey(authorityKey)))),
    ),
  ];
  if (!isAuthority) {
    const purposes = (hosts ? [oid.serverAuth] : [oid.serverAuth, oid.clientAuth]).map(der.objectIdentifier);
    extensions.push(extension(oid.extendedKeyUsage, der.sequence(...purposes)));
  }
  if (hosts) extensions.push(extension(oid.subjectAltName, der.sequence(...hosts.map(generalName))));
  const toBeSigned = der.sequence(
    der.contextConstructed(0, der.integer([2])),
    der.integer(serialNumber(signReproducibly ? keyIdentifier(publicKey) : randomBytes(16))),
    algorithm,
    name(authorityName),
    hosts ? aroundToday() : always,
    name(subject),
    publicKey.export({ type: 'spki', format: 'der' }),
    der.contextConstructed(3, der.sequence(...extensions)),
  );
  const signature = signReproducibly
    ? signReproducibly(toBeSigned, Buffer.from(authorityKey.export({ format: 'jwk' }).d ?? '', 'base64url'))
    : sign('sha256', toBeSigned, authorityKey);
  return pem(der.sequence(toBeSigned, algorithm, der.bitString(signature, 0)));
}

function name(commonName: string): Buffer {
  return der.sequence(der.set(der.sequence(der.objectIdentifier(oid.commonName), der.utf8String(commonName))));
}

function extension(id: string, value: Buffer): Buffer {
  return der.sequence(der.objectIdentifier(id), der.octetString(value));
}

function criticalExtension(id: string, value: Buffer): Buffer {
  return der.sequence(der.objectIdentifier(id), der.boolean(true), der.octetString(value));
}

/** SHA-1 of the public key's bits (RFC 5280, section 4.2.1.2, method 1). It names a key and protects nothing. */
export function keyIdentifier(publicKey: KeyObject): Buffer {
  const point = publicKey.export({ type: 'spki', format: 'der' }).subarray(-65);
  return createHash('sha1').update(point).digest();
}

/** Turns the first 16 bytes of `source` into a positive integer without leading zeros. */
function serialNumber(source: Buffer): Buffer {
  const bytes = Buffer.from(source.subarray(0, 16));
  bytes[0] = 0x40 | ((bytes[0] ?? 0) & 0x3f);
  return bytes;
}

/** Wraps a DER certificate in PEM (RFC 7468, section 5). */
function pem(certificate: Buffer): string {
  const lines = certificate.toString('base64').match(/.{1,64}/g) ?? [];
  return ['-----BEGIN CERTIFICATE-----', ...lines, '-----END CERTIFICATE-----', ''].join('\n');
}
