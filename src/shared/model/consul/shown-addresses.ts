import type { ShownService } from '../../replicated/consul/compat.ts';
import { shownMetadata } from '../../replicated/metadata-secrets.ts';
import { hasSecret, hideSecrets } from '../../replicated/secrets.ts';

type Tagged = Readonly<Record<string, { readonly Address: string }>>;

/** Hides the secrets in the addresses of a service, and in the URLs of its `Meta`. */
export function withShownAddresses<Service extends Pick<ShownService, 'address' | 'others' | 'meta'>>(
  service: Service,
): Service {
  const meta = shownMetadata(service.meta);
  return withHiddenAddresses(meta === service.meta ? service : { ...service, meta });
}

/** Consul accepts any text as the address of a service, so some programs register a whole URL with its password. */
function withHiddenAddresses<Service extends Pick<ShownService, 'address' | 'others'>>(service: Service): Service {
  const { address, others } = service;
  const tagged = others.TaggedAddresses as Tagged | undefined;
  if (!hasSecret(address) && !(tagged && Object.values(tagged).some((each) => hasSecret(each.Address)))) return service;
  const shown = Object.entries(tagged ?? {}).map(([tag, each]) => [
    tag,
    { ...each, Address: hideSecrets(each.Address) },
  ]);
  const TaggedAddresses = Object.fromEntries(shown);
  return { ...service, address: hideSecrets(address), others: tagged ? { ...others, TaggedAddresses } : others };
}
