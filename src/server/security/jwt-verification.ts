import {
  type CryptoKey,
  decodeProtectedHeader,
  errors,
  exportJWK,
  type JWTPayload,
  jwtVerify,
  type LocalJWKSet,
} from 'jose';
import { shortLine } from '../../shared/base/text/printable.ts';
import { RegistryError } from '../../shared/replicated/errors.ts';
import { issuerOutageMs } from '../api/access/access.ts';
import { type IssuerKeys, numberOf } from './issuer-keys.ts';

export interface Accepted {
  readonly claims: JWTPayload;
  readonly signers: ReadonlyMap<IssuerKeys, Verified['key']>;
}

interface Verified {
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
 * Verifies the signature and the type of a token with each set of keys. If no set accepts the token, the sets that do not
 * know its key are requested once more.
 * @throws RegistryError
 */
export async function verifiedClaims(token: string, sets: readonly IssuerKeys[]): Promise<Accepted> {
  const refusals: unknown[] = [];
  const signers = new Map<IssuerKeys, string>();
  const undecided = new Set(sets);
  let claims: JWTPayload | undefined;
  const verify = async (set: IssuerKeys) => {
    try {
      const verified = set.keys && (await verifiedWith(set.keys, token));
      if (!verified) return;
      claims = verified.claims;
      signers.set(set, verified.key);
    } catch (error) {
      // Two sets can use one key id, so a refusal by one set says nothing about the others.
      refusals.push(error);
    }
    undecided.delete(set);
  };
  await Promise.all(sets.map(verify));
  if (!claims) await Promise.all([...undecided].map((set) => set.refresh().then(() => verify(set))));
  if (claims) return { claims, signers };
  if (refusals.length > 0) throw refusals[0];
  if (sets.every(({ keys, isDown }) => keys && !isDown)) throw invalid('none of the keys of its issuer has signed it');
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
