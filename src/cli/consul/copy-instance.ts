import {
  type CopiedCheck,
  type HealthEntry,
  probeOf,
  registrationOf,
  type ShownCheck,
  standInFor,
} from '../../shared/consul/imported.ts';
import { nativeName } from '../../shared/model/consul/native-names.ts';
import { membersService } from '../../shared/replicated/members-service.ts';
import type { ConsulApi, ConsulResponse } from '../../sync/consul/consul-api.ts';

/** What the import did with one instance of Consul. */
export interface ImportOutcome {
  readonly service: string;
  readonly id: string;
  readonly node: string;
  readonly result: 'copied' | 'skipped' | 'failed';
  /** The ids of the checks that members probe. */
  readonly probed: readonly string[];
  /** The ids of the other checks, whose status was copied into one TTL check. */
  readonly status_only: readonly string[];
  readonly warnings: readonly string[];
}

type Put = (path: string, query?: Readonly<Record<string, string>>, body?: unknown) => Promise<ConsulResponse>;

/**
 * Registers the instance in the name of its node, so that the service replaces this copy when it later registers itself.
 * @param manifest is `null` in a dry run
 * @param onForbidden if given, it is called when the token may not change this instance, and only this instance fails
 * @throws CommandError if the registry is unavailable or refuses the token
 */
export async function copyInstance(
  entry: HealthEntry,
  manifest: ConsulApi | null,
  validSeconds: number,
  onForbidden?: () => void,
): Promise<ImportOutcome> {
  const { Node, Service, Checks } = entry;
  const names = { service: Service.Service, id: Service.ID, node: Node.Address };
  const without = (result: ImportOutcome['result'], why: string): ImportOutcome => notCopied(entry, result, why);
  const put: Put = async (path, query, body) => {
    const parameters = new URLSearchParams({ ...query, agent: Node.Address });
    if (!manifest) return { status: 200, text: '' };
    const response = await manifest.send({ method: 'PUT', path: `/v1/agent/${path}`, query: parameters, body });
    if (response.status === 403 && onForbidden) {
      onForbidden();
      throw new CopyRefusedError(response.text.trim().slice(0, 500));
    }
    manifest.throwIfUnusable(response);
    return response;
  };
  const reason = whyNeverCopied(entry);
  if (reason) return without('skipped', reason);
  try {
    const ofNode = Checks.find(({ ServiceID, Status }) => ServiceID === '' && Status === 'critical');
    if (!ofNode) return { ...names, result: 'copied', ...(await register(entry, put, validSeconds)) };
    succeeded(await put(`service/deregister/${encodeURIComponent(Service.ID)}`));
    return without('skipped', `The check ${ofNode.CheckID} of its node fails. Any earlier copy is removed.`);
  } catch (error) {
    if (error instanceof CopyRefusedError) return without('failed', error.message);
    throw error;
  }
}

export function whyNeverCopied({ Service }: HealthEntry): string | undefined {
  if (Service.Kind !== '') return 'It is part of the service mesh, which Manifest does not have.';
  return nativeName(Service.Service) === membersService
    ? 'This name is reserved for the members of Manifest.'
    : undefined;
}

export function notCopied({ Node, Service }: HealthEntry, result: ImportOutcome['result'], why: string): ImportOutcome {
  const names = { service: Service.Service, id: Service.ID, node: Node.Address };
  return { ...names, result, probed: [], status_only: [], warnings: [why] };
}

async function register(entry: HealthEntry, put: Put, validSeconds: number) {
  const { Node, Service, Checks } = entry;
  const own = Checks.filter(({ ServiceID }) => ServiceID !== '');
  const maintenance = own.find(({ CheckID }) => CheckID.startsWith('_service_maintenance:'));
  const checks = own.filter((check) => check !== maintenance);
  const write = (copies: readonly CopiedCheck[]) =>
    put('service/register', { 'replace-existing-checks': 'true' }, registrationOf(entry, copies));
  const setMaintenance = () =>
    put(`service/maintenance/${encodeURIComponent(Service.ID)}`, {
      enable: String(maintenance !== undefined),
      reason: maintenance?.Notes ?? '',
      // The maintenance has begun in Consul already, so the guard must not refuse it.
      force: 'true',
    });
  if (maintenance && (await setMaintenance()).status === 404) {
    // The instance is new. A critical check keeps traffic away from it until its maintenance is set.
    succeeded(await write([{ CheckID: `import:${Service.ID}`, Status: 'critical', TTL: `${validSeconds}s` }]));
    succeeded(await setMaintenance());
  }

  let probes = checks.flatMap((check) => probeOf(check, Node.Address) ?? []);
  const unprobed = () => checks.filter(({ CheckID }) => !probes.some((probe) => probe.CheckID === CheckID));
  const warnings = unprobed().map((check) => `Only the status of ${check.CheckID} is copied. ${whyUnprobed(check)}`);
  for (;;) {
    const standIn = standInFor(unprobed(), validSeconds);
    const response = await write(standIn ? [...probes, standIn] : probes);
    const refused = probes[Number(/^checks\.(\d+)\./.exec(response.text)?.[1])];
    if (refused) {
      const why = response.text.replace(/^checks\.\d+\./, 'Its ');
      warnings.push(`Only the status of ${refused.CheckID} is copied. ${why}`);
      probes = probes.filter((probe) => probe !== refused);
      continue;
    }
    succeeded(response);
    // A registration does not change the status of a check that was there before.
    if (standIn) succeeded(await put(`check/update/${encodeURIComponent(standIn.CheckID)}`, {}, standIn));
    if (!maintenance) succeeded(await setMaintenance());
    return { probed: probes.map(idOf), status_only: unprobed().map(idOf), warnings };
  }
}

function idOf({ CheckID }: { readonly CheckID: string }): string {
  return CheckID;
}

function whyUnprobed({ Type }: ShownCheck): string {
  if (Type === 'ttl') return 'The service sends its updates to Consul.';
  const isKnown = ['http', 'tcp', 'grpc', ''].includes(Type);
  return isKnown
    ? 'Consul does not show enough of its definition to repeat the probe.'
    : `Manifest has no checks of the type ${Type}.`;
}

/** The registry has refused one instance. The import continues with the others. */
class CopyRefusedError extends Error {}

function succeeded({ status, text }: ConsulResponse): void {
  if (status !== 200) throw new CopyRefusedError(`The registry responded with status ${status}: ${text.slice(0, 300)}`);
}
