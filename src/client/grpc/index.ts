/** Entry point of `chora-manifest` and `chora-manifest-client/grpc`: the same client over gRPC. */

import { checkOptionNames } from '../calls/arguments.ts';
import { warnFirst } from '../calls/warnings.ts';
import { caFromEnvironment, tokenFromEnvironment } from '../environment-settings.ts';
import { ManifestClient as Client, type ClientSettings, type MemberAddresses } from '../manifest-client.ts';
import { grpcTransport } from './grpc-member.ts';

export * from '../exports.ts';

export class ManifestClient extends Client {
  /**
   * @param members gRPC addresses of one or more members; default: the variable `MANIFEST_ENDPOINTS`, then localhost:8502
   * @throws RegistryError `invalid_parameter`
   */
  constructor(members: MemberAddresses = defaultAddresses(), settings: ClientSettings = {}) {
    checkOptionNames(settings);
    const { authToken = tokenFromEnvironment(), ca = caFromEnvironment() } = settings;
    super(grpcTransport, members, { ...settings, authToken, ca }, process.env.MANIFEST_ENVIRONMENT);
  }
}

function defaultAddresses(): string {
  const { MANIFEST_ENDPOINTS: endpoints, MANIFEST_URL: url } = process.env;
  if (endpoints) return endpoints;
  if (url) {
    const text = 'The gRPC client ignores MANIFEST_URL and connects to localhost:8502. Set MANIFEST_ENDPOINTS, too.';
    warnFirst(text, 'ManifestSettingsWarning');
  }
  return 'localhost:8502';
}
