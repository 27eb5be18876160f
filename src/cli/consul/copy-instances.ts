import { batchesOf } from '../../shared/base/batches.ts';
import { batchLimits } from '../../shared/consul/apply-batches.ts';
import {
  type ImportResult,
  type InstanceCopy,
  importPath,
  importResults,
} from '../../shared/consul/import-requests.ts';
import {
  type HealthEntry,
  probeOf,
  registrationOf,
  type ShownCheck,
  standInFor,
} from '../../shared/consul/imported.ts';
import { nativeName } from '../../shared/model/consul/native-names.ts';
import { membersService } from '../../shared/replicated/members-service.ts';
import { type ConsulApi, readBody } from '../../sync/consul/consul-api.ts';
import { CommandError, exitCodes } from '../terminal/exit-codes.ts';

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
  /** A copied instance has one warning for each check in `status_only`. */
  readonly warnings: readonly string[];
}

export interface CopySettings {
  /** It is `null` if a dry run has no member to ask. */
  readonly manifest: ConsulApi | null;
  readonly isDryRun: boolean;
  /** This field says whether the instances that were deregistered in Manifest are copied again. */
  readonly overwrites: boolean;
  readonly validSeconds: number;
  /** It is called when the token may not change an instance. Only that instance fails. */
  onForbidden(): void;
}

export const movedWarning = 'It is registered in Manifest.';
export const deregisteredWarning = 'It was deregistered in Manifest.';

export function unprobedWarning(checks: string, reason: string): string {
  return `Only the status of ${checks} is copied. ${reason}`;
}

/** One instance on its way. The registry can refuse its probes one by one, and their status is then copied instead. */
interface Attempt {
  readonly entry: HealthEntry;
  /** Maps the id of each refused check to the reason. */
  readonly refused: Map<string, string>;
  outcome?: ImportOutcome;
}

/**
 * Copies instances in the name of their nodes, so that a service replaces its copy when it later registers itself.
 * @throws OriginError if the registry is unavailable or refuses the token
 */
export async function copyInstances(entries: readonly HealthEntry[], settings: CopySettings): Promise<ImportOutcome[]> {
  const attempts = entries.map((entry): Attempt => ({ entry, refused: new Map() }));
  for (let open = attempts; open.length > 0; open = open.filter(({ outcome }) => !outcome)) {
    const plans = open.map((attempt) => ({ attempt, ...planOf(attempt, settings.validSeconds) }));
    const sizeOf = ({ copy }: (typeof plans)[number]) => batchLimits.sizeOf(copy);
    for (const batch of batchesOf(plans, { ...batchLimits, sizeOf })) {
      const copies = batch.map(({ copy }) => copy);
      const results = await send(copies, settings);
      for (const [at, { attempt, copied }] of batch.entries()) settle(attempt, results[at], copied, settings);
    }
  }
  return attempts.flatMap(({ outcome }) => outcome ?? []);
}

function settle(
  attempt: Attempt,
  response: ImportResult | undefined,
  copied: ImportOutcome,
  { isDryRun, onForbidden }: CopySettings,
): void {
  const { entry, refused } = attempt;
  const failing = failingCheckOfNode(entry);
  const { result = failing ? 'node_down' : 'copied', check, message = '' } = response ?? {};
  if (result === 'moved') attempt.outcome = notCopied(entry, 'skipped', movedWarning);
  else if (result === 'deregistered') attempt.outcome = notCopied(entry, 'skipped', deregisteredWarning);
  else if (result === 'node_down') {
    const why = `The check ${failing?.CheckID} of its node fails. Any earlier copy is removed.`;
    attempt.outcome = notCopied(entry, 'skipped', why);
  } else if (result === 'copied' || (isDryRun && result === 'forbidden')) attempt.outcome = copied;
  else if (check !== undefined && copied.probed.includes(check)) refused.set(check, message);
  else {
    if (result === 'forbidden') onForbidden();
    attempt.outcome = notCopied(entry, 'failed', message.slice(0, 500));
  }
}

/** @returns no results if a dry run cannot ask the registry, which needs the right to write */
async function send(
  instances: InstanceCopy[],
  { manifest, isDryRun, overwrites }: CopySettings,
): Promise<readonly ImportResult[]> {
  if (!manifest) return [];
  const request = {
    method: 'PUT',
    path: `/v1${importPath}`,
    body: { instances, dry_run: isDryRun, overwrite: overwrites },
  } as const;
  if (isDryRun) return readBody(await manifest.attempt(request), importResults) ?? [];
  const response = await manifest.send(request);
  if (response.status === 501) {
    const message = `${manifest.url} cannot mark imported instances, so an import could overwrite newer ones`;
    throw new CommandError(
      message,
      exitCodes.failure,
      'set --url to a member of this release, and not to a gateway or a host agent',
    );
  }
  manifest.throwIfUnusable(response);
  const results = readBody(response, importResults.length(instances.length));
  const message = `The registry responded with status ${response.status}: ${response.text.slice(0, 300)}`;
  return results ?? instances.map(() => ({ result: 'invalid', message }));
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

function failingCheckOfNode({ Checks }: HealthEntry): ShownCheck | undefined {
  return Checks.find(({ ServiceID, Status }) => ServiceID === '' && Status === 'critical');
}

/** Returns what to send, and the outcome if the registry accepts it. */
function planOf({ entry, refused }: Attempt, validSeconds: number): { copy: InstanceCopy; copied: ImportOutcome } {
  const { Node, Service, Checks } = entry;
  const own = Checks.filter(({ ServiceID }) => ServiceID !== '');
  const maintenance = own.find(({ CheckID }) => CheckID.startsWith('_service_maintenance:'));
  const checks = own.filter((check) => check !== maintenance);
  const probes = checks.flatMap((check) => (refused.has(check.CheckID) ? [] : (probeOf(check, Node.Address) ?? [])));
  const unprobed = checks.filter(({ CheckID }) => !probes.some((probe) => probe.CheckID === CheckID));
  const standIn = standInFor(unprobed, validSeconds);
  const warningOf = (check: ShownCheck) =>
    unprobedWarning(check.CheckID, refused.get(check.CheckID) ?? whyUnprobed(check));
  return {
    copy: {
      node: { name: Node.Node, address: Node.Address },
      service: registrationOf(entry, standIn ? [...probes, standIn] : probes),
      maintenance: maintenance?.Notes ?? null,
      is_node_down: failingCheckOfNode(entry) !== undefined,
      create_index: Service.CreateIndex ?? 0,
    },
    copied: {
      service: Service.Service,
      id: Service.ID,
      node: Node.Address,
      result: 'copied',
      probed: probes.map(idOf),
      status_only: unprobed.map(idOf),
      warnings: unprobed.map(warningOf),
    },
  };
}

function idOf({ CheckID }: { readonly CheckID: string }): string {
  return CheckID;
}

function whyUnprobed({ Type }: ShownCheck): string {
  if (Type === 'ttl') return 'The service sends its updates to Consul.';
  const isKnown = ['http', 'tcp', 'grpc', 'h2ping', ''].includes(Type);
  return isKnown
    ? 'Consul does not show enough of its definition to repeat the probe.'
    : `Manifest has no checks of the type ${Type}.`;
}
