import type { Logger } from 'pino';
import type { SignInProvider } from '../../shared/model/access/sign-in.ts';
import { RegistryError } from '../../shared/replicated/errors.ts';
import type { SignInService } from '../api/sign-in/sign-in-service.ts';
import type { JwtIssuer } from '../config/security/jwt-issuers.ts';
import { OpenIdClient, type UserInfoTokens } from './openid-client.ts';

const defaultScopes = ['profile', 'email'];

/** Returns the sign-in through the issuers of the rules that have a `client-id`, or `undefined` if no rule has one. */
export function createSignIn(
  rules: readonly JwtIssuer[],
  tokens: UserInfoTokens,
  logger: Logger,
): SignInService | undefined {
  const clients: OpenIdClient[] = [];
  const find = ({ issuer, client_id }: SignInProvider) =>
    clients.find(({ provider }) => provider.issuer === issuer && provider.client_id === client_id);
  for (const { issuer, 'client-id': client_id } of rules) {
    if (client_id !== undefined && !find({ issuer, client_id }))
      clients.push(clientOf({ issuer, client_id }, rules, tokens, logger));
  }
  if (clients.length === 0) return undefined;
  // A request only selects among the configured clients, so it can never make the member contact another server.
  const configured = (provider: SignInProvider): OpenIdClient => {
    const client = find(provider);
    if (client) return client;
    const message =
      'This member does not know that provider. Reload the page. If this lasts, an admin must give all members the same jwt-issuers.';
    throw new RegistryError('validation_error', message, { field: 'issuer' });
  };
  return {
    providers: clients.map(({ provider }) => provider),
    start: (request) => configured(request).start(request),
    finish: (callback) => configured(callback.attempt).finish(callback),
  };
}

/** Combines all rules that name one client, because a person's groups are known only after the sign-in. */
function clientOf(
  { issuer, client_id }: SignInProvider,
  rules: readonly JwtIssuer[],
  tokens: UserInfoTokens,
  logger: Logger,
): OpenIdClient {
  const ofIssuer = rules.filter((rule) => rule.issuer === issuer);
  const own = ofIssuer.filter((rule) => rule['client-id'] === client_id);
  const named = own.flatMap((rule) => rule.scopes ?? []);
  const scopes = [...new Set(['openid', ...(named.length > 0 ? named : defaultScopes)])];
  const files = {
    'client-secret-file': own.map((rule) => rule['client-secret-file']).find(Boolean),
    'ca-file': [...own, ...ofIssuer].map((rule) => rule['ca-file']).find(Boolean),
  };
  const provider = { issuer, client_id, scopes, audiences: own.map((rule) => rule.audience) };
  return new OpenIdClient(provider, files, own, tokens, logger);
}
