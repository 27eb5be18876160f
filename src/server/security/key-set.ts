import type { JWK } from 'jose';
import { isObject } from '../../shared/base/is-object.ts';
import { shortLine } from '../../shared/base/text/printable.ts';

/** Returns `null` unless the text is a JSON object. The error of the parser would quote the text, which could be a secret. */
export function parseJsonMap(text: string): Readonly<Record<string, unknown>> | null {
  try {
    const value: unknown = JSON.parse(text);
    return isObject(value) ? value : null;
  } catch {
    return null;
  }
}

/**
 * Returns the keys that sign JWTs, from a JWK set, a SPIFFE bundle, or the bundles that spiffe-helper writes.
 * @throws Error that names the accepted formats
 */
export function parseSigningKeys(text: string, issuer: string): JWK[] {
  const document = parseJsonMap(text) ?? {};
  const keys = document.keys ?? parseBundle(document, issuer)?.keys;
  if (!Array.isArray(keys) || !keys.every(isObject)) {
    throw new Error(
      'The keys have an unknown format. Give a JWK set, {"keys": […]}, or the JWT bundles of spiffe-helper, {"DOMAIN": "BASE64"}.',
    );
  }
  // A SPIFFE bundle has its own word for a signing key.
  return (keys as JWK[])
    .map((key) => (key.use === 'jwt-svid' ? { ...key, use: 'sig' } : key))
    .filter(({ use = 'sig' }) => use === 'sig');
}

/** The file of spiffe-helper also has the bundles of federated trust domains, whose keys must not sign for this issuer. */
function parseBundle(
  document: Readonly<Record<string, unknown>>,
  issuer: string,
): Readonly<Record<string, unknown>> | null {
  const bundles = Object.entries(document).flatMap(([name, encoded]) => {
    const bundle = typeof encoded === 'string' && parseJsonMap(Buffer.from(encoded, 'base64').toString());
    return bundle ? { domain: `spiffe://${name.replace(/^spiffe:\/\//, '')}`, bundle } : [];
  });
  if (bundles.length === 0) return null;
  // SPIRE can put a URL into `iss`. Such an issuer does not say which of several bundles is its own.
  const isOnlyChoice = bundles.length === 1 && !issuer.startsWith('spiffe://');
  const own = bundles.find(({ domain }) => isOnlyChoice || domain === issuer);
  if (own) return own.bundle;
  const domains = shortLine(bundles.map(({ domain }) => domain).join(', '), 200);
  throw new Error(
    `The keys are for ${domains}. Set "issuer" to one trust domain, or give only the bundle of ${issuer}.`,
  );
}
