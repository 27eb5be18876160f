/**
 * A client can send back an address that it has read, in which a secret is hidden. Such an address stands for the stored
 * one, and is never stored itself. It must be unchanged, or else a writer could send the secret to another host.
 */

import type { Check } from '../../../shared/replicated/checks/checks.ts';
import type { Compat } from '../../../shared/replicated/consul/compat.ts';
import { hiddenFormError, keepingStoredUrls, lacksUrlSecrets } from '../../../shared/replicated/metadata-secrets.ts';
import type { Registration } from '../../../shared/replicated/records.ts';
import { hideSecrets, lacksSecret, shownTarget } from '../../../shared/replicated/secrets.ts';
import { sealed } from '../../../shared/replicated/validation/validation.ts';

export function lacksSecrets({ interfaces, checks, metadata, compat }: Registration): boolean {
  if (lacksUrlSecrets(metadata) || (compat && lacksUrlSecrets(compat.consul.meta))) return true;
  for (const type in interfaces) if (lacksSecret(interfaces[type] ?? '')) return true;
  return checks?.some(({ target }) => lacksSecret(target)) ?? false;
}

/**
 * Replaces each hidden form by the address, the target or the URL in the metadata of the listed instance.
 * @throws RegistryError `validation_error` if the listed instance has no such address or target
 */
export function withStoredSecrets(registration: Registration, listed: Registration | undefined): Registration {
  if (!lacksSecrets(registration)) return registration;
  const interfaces = Object.entries(registration.interfaces).map(([type, address]) => {
    if (!lacksSecret(address)) return [type, address];
    const stored = listed && Object.hasOwn(listed.interfaces, type) ? listed.interfaces[type] : undefined;
    return [type, stored && hideSecrets(stored) === address ? stored : refuse(`interfaces.${type}`)];
  });
  const checks = registration.checks?.map((check, at): Check => {
    if (!lacksSecret(check.target)) return check;
    const same = listed?.checks?.filter(({ target }) => shownTarget(target) === check.target) ?? [];
    // Two checks can differ only in their tokens.
    const stored = same.length === 1 ? same[0] : same.find(({ id }) => id === check.id);
    return { ...check, target: stored?.target ?? refuse(`checks.${at}.target`) };
  });
  const compat = registration.compat && compatWithSecrets(registration.compat, listed);
  const metadata = keepingStoredUrls(registration.metadata, listed?.metadata, 'metadata');
  const parts = { interfaces: Object.fromEntries(interfaces), metadata };
  return sealed({ ...registration, ...parts, ...(checks && { checks }), ...(compat && { compat }) });
}

function refuse(field: string): never {
  throw hiddenFormError(field);
}

/** An update changes only the metadata, so its values are newer than those in the stored `Meta`. */
function compatWithSecrets({ consul }: Compat, listed: Registration | undefined): Compat {
  const stored = { ...listed?.compat?.consul.meta, ...listed?.metadata };
  return { consul: { ...consul, meta: keepingStoredUrls(consul.meta, stored, 'Meta') } };
}
