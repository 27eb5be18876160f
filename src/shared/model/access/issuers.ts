/** What a member knows about one set of public keys of an issuer of JWTs. */
export interface IssuerState {
  readonly issuer: string;
  /** The number of the first rule with these keys, from 1. It is present only if the issuer has several sets of keys. */
  readonly rule?: number;
  /** The member can accept a JWT of this issuer only if it has the issuer's keys. */
  readonly hasKeys: boolean;
  /** Whether the issuer has been unreachable since the member last received its keys. */
  readonly isDown: boolean;
  /**
   * Why the last attempt to read the keys failed, as text without secrets. It is `null` after a success, and until the
   * first attempt has ended.
   */
  readonly problem: string | null;
  /** True if the member cannot read a `client-secret-file` of this issuer, so that sign-ins fail. */
  readonly lacksSecret?: true;
}
