/** The kinds of instances that the scenarios register, and the commands that change them. */

import { parseService } from '../../../../src/shared/consul/definitions.ts';
import { toHostedRegistration } from '../../../../src/shared/consul/hosted-registration.ts';
import { toRegistration } from '../../../../src/shared/consul/mapping.ts';
import type { HostedInstance } from '../../../../src/shared/model/nodes/hosted.ts';
import { completeChecks } from '../../../../src/shared/replicated/checks/check-schemas.ts';
import { isProbed } from '../../../../src/shared/replicated/checks/checks.ts';
import type { RestartRun } from '../../../../src/shared/replicated/drains/runs.ts';
import { serverKey } from '../../../../src/shared/replicated/drains/servers.ts';
import type {
  Command,
  ExpiryItem,
  RegisterCommand,
  SetMaintenanceCommand,
} from '../../../../src/shared/replicated/machine.ts';
import { sameTargets } from '../../../../src/shared/replicated/nodes/hosted-checks.ts';
import type { InstanceKey } from '../../../../src/shared/replicated/queries/catalog-queries.ts';
import type { Registration } from '../../../../src/shared/replicated/records.ts';
import { registration, ttl } from '../../../harness/machine-driver.ts';
import type { Meter } from './meter.ts';

export interface Place extends InstanceKey {
  /** The number of the machine. */
  readonly host: number;
  readonly port?: number;
  readonly meta?: Readonly<Record<string, string>>;
}

export type Kind = (place: Place) => Registration;

const addressOf = (host: number): string => `10.${host >> 16}.${(host >> 8) & 255}.${host & 255}`;

export const nodeName = (host: number): string => `host-${host}`;

export const native: Kind = ({ name, id, host, port = 80, meta }) => ({
  ...registration(name, id, meta),
  interfaces: { REST: `http://${addressOf(host)}:${port}` },
});

export const worker: Kind = (place) =>
  native({ ...place, meta: { ...place.meta, [serverKey]: `server-${place.host}` } });

/** An instance that has come through Consul's API of a member, which probes it. */
export const atMember: Kind = ({ name, id, host, port = 80, meta }) => {
  const Check = { HTTP: `http://${addressOf(host)}:${port}/health`, Interval: '10s', Status: 'passing' };
  const service = parseService({ Name: name, ID: id, Port: port, Meta: meta, Check }, nodeName(host), addressOf(host));
  const { body, compat } = toRegistration(service);
  const { interfaces, metadata } = body;
  const checks = completeChecks(body.checks ?? [], interfaces, ttl);
  return { ...registration(name, body.id), interfaces, metadata, checks, permanent: true, compat };
};

export const atAgent: Kind = ({ name, id, host, port = 80, meta }) =>
  hosted(host, { service: { Name: name, ID: id, Port: port, Meta: meta }, check_targets: sameTargets });

/** Returns the instance that stands for a node. */
export const nodeOf = (host: number): Registration => hosted(host, { service: null });

function hosted(host: number, parts: Pick<HostedInstance, 'service' | 'check_targets'>): Registration {
  const node = { name: nodeName(host), address: addressOf(host), meta: {}, version: '1.0.0' };
  const { body, own } = toHostedRegistration({ node, checks: [], maintenance: null, ...parts });
  const { name, id, version, interfaces, metadata } = body;
  return { name, id, version, interfaces, metadata, ...own, permanent: true };
}

export function register(added: Registration): RegisterCommand {
  return { type: 'register', registration: added, validateDependencies: false };
}

export function registerAll(meter: Meter, all: readonly Registration[]): void {
  for (const each of all) meter.apply(register(each));
}

export function deregister({ name, id }: InstanceKey): Command {
  return { type: 'deregister', name, id, leaseId: null };
}

type Update = Omit<SetMaintenanceCommand, 'type' | 'name' | 'id'>;

export function change({ name, id }: InstanceKey, update: Update): Command {
  return { type: 'set-maintenance', name, id, ...update };
}

export const [drain, undo] = [{ draining: true }, { draining: false }] as const;
export const maintenance = { draining: true, holder: 'maintenance', reason: 'disk' } as const;
export const endOfMaintenance = { draining: false, holder: 'maintenance' } as const;

/** Without a step, this is the end of the restart. */
export function restart(step?: RestartRun['step'], id = 'run'): Update & { readonly draining: boolean } {
  return { draining: step !== undefined, restart: true, run: { id, step } };
}

export function heartbeats(meter: Meter, keys: readonly InstanceKey[]): Command {
  return { type: 'heartbeats', leaseIds: keys.map((key) => meter.listed(key).leaseId).sort((a, b) => a - b) };
}

export function expire(meter: Meter, keys: readonly InstanceKey[], to: ExpiryItem['to']): Command {
  const items = keys.map((key) => {
    const { leaseId, lastHeartbeatIndex } = meter.listed(key);
    return { leaseId, heartbeatIndex: lastHeartbeatIndex, to };
  });
  return { type: 'expire', term: meter.state.position.term, items };
}

/** Returns the command with which instances of one kind fail or recover: by their probes, or by their heartbeats. */
export function turn(meter: Meter, all: readonly Registration[], status: 'critical' | 'passing'): Command {
  if (!all[0]?.checks?.some(isProbed))
    return status === 'passing' ? heartbeats(meter, all) : expire(meter, all, 'unhealthy');
  const reports = all.map((each) => {
    const { leaseId, checks } = meter.listed(each);
    return { leaseId, position: 0, revision: checks?.[0]?.revision ?? 0, status, output: '', removes: false };
  });
  return { type: 'report-checks', reports };
}

export function nextTerm(meter: Meter, coldStart: boolean): Command {
  return { type: 'open-term', term: meter.state.position.term + 1, coldStart };
}
