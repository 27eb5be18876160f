import { RecentMap } from '../../../shared/base/recent-map.ts';
import { isPreview } from '../../../shared/replicated/environment-names.ts';
import type { Services } from '../operation-context.ts';
import type { Identity } from './identity.ts';

/** The names of the tokens that each member has noticed. */
const noticed = new WeakMap<Services, RecentMap<string, true>>();

/**
 * Logs one notice for a token of previews that writes a key. Only the token shows that the writer is a preview, and only
 * the member can log it, because programs write keys through Consul's API, whose responses have no warnings.
 */
export function noticeSharedKeys(services: Services, { name, environments, write_keys }: Identity): void {
  if (!environments?.length || !environments.every(isPreview)) return;
  const names = noticed.get(services) ?? new RecentMap<string, true>(2_000);
  noticed.set(services, names);
  if (names.get(name)) return;
  names.set(name, true);
  services.logger.warn(
    { caller: name, prefixes: write_keys },
    "a preview writes keys, which all environments share; to keep them apart, limit its token's --write-keys to a prefix of its own",
  );
}
