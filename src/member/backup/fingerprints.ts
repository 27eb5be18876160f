import { createHmac } from 'node:crypto';

/** These values let a restore recognise the secrets of the old cluster, although a backup contains no secret. */
export interface Fingerprints {
  readonly clusterSecrets: readonly string[];
  /** Each value depends on a cluster secret, too. Otherwise, a reader of the backup could test guesses of a short token. */
  readonly authTokens: readonly string[];
}

/** The derivation must never change, because a later release compares its result with the values in old backups. */
function fingerprintOf(clusterSecret: string, text: string): string {
  return createHmac('sha256', clusterSecret)
    .update(`manifest backup fingerprint v1 ${text}`)
    .digest('hex')
    .slice(0, 16);
}

export function fingerprintsOf(clusterSecrets: readonly string[], authTokens: readonly string[]): Fingerprints {
  return {
    clusterSecrets: clusterSecrets.map((secret) => fingerprintOf(secret, '')),
    authTokens: clusterSecrets.flatMap((secret) => authTokens.map((token) => fingerprintOf(secret, token))),
  };
}

/** Whether both lists have values, and none in common. A member has two values while a secret is being replaced. */
export function areDifferent(old: readonly string[], given: readonly string[]): boolean {
  return old.length > 0 && given.length > 0 && !given.some((each) => old.includes(each));
}
