/** Entry point of `chora-manifest-client`: the registry over REST, in Node.js, browsers and other runtimes. */

import { checkOptionNames } from './calls/arguments.ts';
import { caFromEnvironment, tokenFromEnvironment } from './environment-settings.ts';
import { ManifestClient as Client, type ClientSettings, type MemberAddresses } from './manifest-client.ts';
import { restTransport } from './rest/rest-member.ts';

export * from './exports.ts';

export class ManifestClient extends Client {
  /**
   * @param members URLs of one or more members; default: the variable `MANIFEST_URL`, then http://localhost:8500
   * @throws RegistryError `invalid_parameter`
   */
  constructor(members: MemberAddresses = variableOf('MANIFEST_URL') || defaultUrl(), settings: ClientSettings = {}) {
    checkOptionNames(settings);
    const { authToken = tokenFromEnvironment(), ca = caFromEnvironment() } = settings;
    super(restTransport, members, { ...settings, authToken, ca }, variableOf('MANIFEST_ENVIRONMENT'));
  }
}

/** A page that a member serves uses that member. */
function defaultUrl(): string {
  return (
    (globalThis as { readonly location?: { readonly origin: string } }).location?.origin ?? 'http://localhost:8500'
  );
}

function variableOf(name: string): string | undefined {
  return globalThis.process?.env?.[name];
}
