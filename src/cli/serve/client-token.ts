/*
 * Clients and members read the same variables for their token. So a member that starts in the shell of a client would
 * take that client's token as the shared `auth-token`, which may change every service and cannot be deleted.
 */

import { parseClaimedIssuer } from '../../server/api/access/claimed-issuer.ts';
import { hasChecksum, tokenPrefix } from '../../server/api/access/secrets.ts';
import { variableOf } from '../../server/config/option-table.ts';
import type { MemberOptions, OptionSources } from '../../server/config/options.ts';
import { readTokenFile } from '../../server/config/secret-files.ts';
import { anonymousOf } from '../../server/config/security.ts';
import { ownOptionsFrom, type ServeFlags } from '../options/member-flags.ts';

type Variables = OptionSources['environment'];

/** Tests whether a token comes from `token create`, or is a JWT. */
function isOfOneClient(token: string): boolean {
  return (token.startsWith(tokenPrefix) && hasChecksum(token)) || parseClaimedIssuer(token) !== null;
}

/** Returns the names of the variables that hold the token of a single client, or name a file with such a token. */
export function clientTokenVariables(environment: Variables): readonly string[] {
  const [ofToken, ofFile] = [variableOf('auth-token'), variableOf('auth-token-file')];
  return [
    ...(isOfOneClient(environment[ofToken]?.trim() ?? '') ? [ofToken] : []),
    ...(tokensIn(environment[ofFile]?.trim()).some(isOfOneClient) ? [ofFile] : []),
  ];
}

/** A problem with the file is reported later, when the options are read. */
function tokensIn(file: string | undefined): readonly string[] {
  try {
    return file ? readTokenFile(file) : [];
  } catch {
    return [];
  }
}

export function withoutClientToken(environment: Variables): Variables {
  const ignored = clientTokenVariables(environment);
  return Object.fromEntries(Object.entries(environment).filter(([name]) => !ignored.includes(name)));
}

export function ignoredTokenText(variable: string): string {
  return `${variable} is ignored, because it has the token of a single client, and the auth-token of a member may change every service`;
}

/**
 * Reads the options with which a member serves. A client's token in a variable is kept only if anybody could write
 * without it, so that a member never loses its protection.
 * @throws CommandError
 */
export function servingOptionsFrom(flags: ServeFlags, environment: Variables): MemberOptions {
  const variables = clientTokenVariables(environment);
  const own = ownOptionsFrom(flags, withoutClientToken(environment));
  const needsToken = variables.length > 0 && anonymousOf(own) === 'write';
  const options = needsToken ? ownOptionsFrom(flags, environment) : own;
  const warnings = needsToken ? [] : variables.map(ignoredTokenText);
  if (options.authTokens?.some(isOfOneClient)) {
    warnings.push(
      'auth-token: this is the token of a single client, which may now change every service through this member, even after its deletion. Remove the option, or create a shared token with: chora-manifest secret --file token',
    );
  }
  return warnings.length > 0 ? { ...options, inputWarnings: [...(options.inputWarnings ?? []), ...warnings] } : options;
}
