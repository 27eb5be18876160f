import {
  type CryptoKey,
  decodeProtectedHeader,
  errors,
  exportJWK,
  type JWTPayload,
  jwtVerify,
  type LocalJWKSet,
} from 'jose';
import { issuerOutageMs } from '../../api/access/access.ts';
import { shortLine } from '../../base/text/printable.ts';
import { RegistryError } from '../../model/errors.ts';
import { type IssuerKeys, numberOf } from './issuer-keys.ts';

export interface Verified {
  readonly claims: JWTPayload;
  /** The key that signed the claims, as `numberOf` returns it. */
  readonly key: string;
}

/** Recently expired tokens pass the verification, because `Access` decides about the expiry. */
const options = { requiredClaims: ['exp', 'sub'], clockTolerance: issuerOutageMs / 1_000 };

/** Issuers sign other messages with the same keys, and mark them by another `typ` (RFC 8725, section 3.11). */
const acceptedTypes = /^(application\/)?(jwt|jose|jws|at\+jwt|id_token\+jwt)$/i;

/** The header of a logout token needs no `typ`, but its claims always have this event. */
const logoutEvent = 'http://schemas.openid.net/event/backchannel-logout';

export function invalid(reason: string): RegistryError {
  return new RegistryError('unauthorized', `The JWT is not valid: ${reason}.`);
}

/**
 * Verifies the signature and the type of a token. If the key is unknown, the issuer is asked for its keys once more.
 * @throws RegistryError
 */
export async function verifiedClaims(token: string, issuer: IssuerKeys): Promise<Verified> {
  const known = issuer.keys && (await verifiedWith(issuer.keys, token));
  if (known) return known;
  await issuer.refresh();
  const renewed = issuer.keys && (await verifiedWith(issuer.keys, token));
  if (renewed) return renewed;
  if (issuer.keys && !issuer.isDown) throw invalid('none of the keys of its issuer has signed it');
  const message = 'This member does not have the keys of the issuer of this token. Its log says why.';
  throw new RegistryError('service_unavailable', message, { retryAfterSeconds: 1 });
}

/**
 * Returns `null` if a key that is not in the set can have signed the token.
 * @param candidate the only key to try, if several keys of the set fit the header
 */
async function verifiedWith(keys: LocalJWKSet, token: string, candidate?: CryptoKey): Promise<Verified | null> {
  try {
    const { payload, protectedHeader, key } = await jwtVerify(token, candidate ? async () => candidate : keys, options);
    refuseOtherType(protectedHeader.typ, payload);
    return { claims: payload, key: numberOf(await exportJWK(key)) };
  } catch (error) {
    if (error instanceof errors.JWKSMultipleMatchingKeys) {
      for await (const each of error) {
        const verified = await verifiedWith(keys, token, each);
        if (verified) return verified;
      }
      return null;
    }
    if (error instanceof errors.JWKSNoMatchingKey) return null;
    // `kid` is optional. Without it, a wrong signature can mean that another key has signed the token.
    const isWrongSignature = error instanceof errors.JWSSignatureVerificationFailed;
    if (isWrongSignature && (candidate || decodeProtectedHeader(token).kid === undefined)) return null;
    throw invalid((error as Error).message);
  }
}

function refuseOtherType(type: unknown, { events }: JWTPayload): void {
  const fix = 'Send an access token or an ID token';
  if (type !== undefined && !acceptedTypes.test(String(type))) {
    throw new Error(`its type is "${shortLine(String(type), 50)}". ${fix}`);
  }
  if (Object.hasOwn(Object(events), logoutEvent)) throw new Error(`it is a logout token. ${fix}`);
}
