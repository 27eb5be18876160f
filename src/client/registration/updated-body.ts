import { mergePatch } from '../../shared/base/merge-patch.ts';
import { derivedTarget, usesInterface } from '../../shared/model/checks/derived-targets.ts';
import { withStoredUrls } from '../../shared/replicated/metadata-secrets.ts';
import type { InstanceRecord, InstanceUpdate, RegistrationBody } from '../../shared/replicated/records.ts';
import { lacksSecret } from '../../shared/replicated/secrets.ts';

/** Returns the registration that brings an updated instance back, if the registry should lose it. */
export function updatedBody<Body extends RegistrationBody>(
  body: Body,
  update: InstanceUpdate,
  { version, interfaces: shown, metadata: shownMetadata }: InstanceRecord,
): Body {
  // The record hides the secrets in addresses, so only this client's own addresses can be registered again.
  const own = new Map(Object.entries(mergePatch(body.interfaces, update.interfaces ?? {}) as Body['interfaces']));
  const interfaces = Object.fromEntries(
    Object.entries(shown).flatMap(([type, address]): [string, string][] => {
      const whole = lacksSecret(address) ? own.get(type) : address;
      return whole === undefined ? [] : [[type, whole]];
    }),
  );
  // A check whose interface is gone keeps its target, as it does in the registry.
  const checks = body.checks?.map((check) => {
    const isOrphaned = usesInterface(check) && derivedTarget(check, interfaces) === undefined;
    return isOrphaned ? { ...check, target: derivedTarget(check, body.interfaces) } : check;
  });
  const metadata = withStoredUrls(shownMetadata, mergePatch(body.metadata ?? {}, update.metadata ?? {}) as object);
  return { ...body, version, interfaces, metadata, ...(checks && { checks }) };
}
