/** Programs that share hosts and ids. Each program sends only what a real client or host agent would send for it. */

import { toHostedRegistration } from '../../src/shared/consul/hosted-registration.ts';
import { type NodeLimit, owningNodeKey } from '../../src/shared/replicated/access/node-limits.ts';
import { isPreview } from '../../src/shared/replicated/environment-names.ts';
import type { Command, CommandResult } from '../../src/shared/replicated/machine.ts';
import { agentService } from '../../src/shared/replicated/nodes/nodes.ts';
import type { Environment, Registration } from '../../src/shared/replicated/records.ts';
import type { SeededRandom } from '../consensus/transport/random-messages.ts';
import { Incidents } from '../harness/incidents.ts';
import { registration } from '../harness/machine-driver.ts';

export const services = ['web', 'db'] as const;
export const otherEnvironments = ['production', 'staging', 'staging-qa'] as const;
const previews = ['pr-1-on-staging', 'pr-2-on-staging-qa'] as const;
const hosts = ['h1', 'h2'] as const;

export interface Program {
  readonly registration: Registration;
  /** The limits of the program's token, as a member adds them to each command. */
  readonly limits: { readonly within?: readonly string[]; readonly onNode?: NodeLimit };
}

function hostedRegistration(host: string, service: Record<string, unknown> | null): Registration {
  const node = { name: host, address: host, meta: {}, version: '1.0.0' };
  const { body, own } = toHostedRegistration({ node, service, checks: [], maintenance: null });
  return { ...registration(body.name, body.id, body.metadata), interfaces: body.interfaces, ...own };
}

/** Programs with the same service and slot have the same id. Host agents register the first slots, and clients the others. */
function programOf(random: SeededRandom, service: string, slot: number, environment?: Environment): Program {
  const [hasToken, min_up] = [random.integer(3) > 0, random.integer(2)];
  const within = hasToken && environment ? { within: [environment] } : {};
  const host = hosts[slot];
  if (host) {
    const Meta = { min_up: String(min_up), ...(environment && { manifest_environment: environment }) };
    return { registration: hostedRegistration(host, { Name: service, Port: 80, Meta }), limits: within };
  }
  const node = hasToken && random.integer(2) === 0 ? random.oneOf(hosts) : undefined;
  const dependencies = service === 'web' ? ['db', ...(isPreview(environment) ? ['absent'] : [])] : [];
  const metadata = {
    min_up,
    dependencies,
    ...(environment && { environment }),
    ...(node && { [owningNodeKey]: node }),
  };
  return {
    registration: {
      ...registration(service, `i${slot}`, metadata),
      interfaces: { REST: `http://10.0.0.${slot}:80` },
      candidate: true,
      confirms_handover: true,
    },
    limits: { ...within, ...(node && { onNode: { node, isOfToken: true } }) },
  };
}

/** Returns the programs outside the previews, which have distinct ids, and programs in previews, which reuse those ids. */
export function programsOf(random: SeededRandom): Record<'others' | 'ofPreviews', [Program, ...Program[]]> {
  const slots = services.flatMap((service) => [0, 1, 2, 3, 4].map((slot) => [service, slot] as const));
  const others = slots.map((slot) => programOf(random, ...slot, random.oneOf([undefined, ...otherEnvironments])));
  const ofPreviews = [...slots, ['web', 5] as const, ['only-in-previews', 0] as const].flatMap(([service, slot]) =>
    previews.map((preview) => programOf(random, service, slot, preview)),
  );
  return { others, ofPreviews } as ReturnType<typeof programsOf>;
}

export const actions = [
  'start',
  'start',
  'start',
  'stop',
  'crash',
  'fail',
  'expire',
  'drain',
  'begin a restart',
  'end a drain',
  'set a weight',
  'confirm a handover',
] as const;

export type Action = (typeof actions)[number];

/** A state machine, and what each program knows about its own registration. */
export class Fleet extends Incidents {
  readonly #leaseIds = new Map<Program, number>();

  constructor(featureLevel?: number) {
    super({}, undefined, featureLevel);
    for (const host of hosts)
      this.apply({ type: 'register', registration: hostedRegistration(host, null), validateDependencies: false });
  }

  /** Returns what the program learns, without the numbers that all environments share. */
  act(program: Program, action: Action): string {
    const result = this.#resultOf(program, action);
    if (result?.type === 'registered') this.#leaseIds.set(program, result.result.lease_id);
    if (result?.type === 'registered') return result.result.created ? 'created' : 'replaced';
    if (result?.type === 'resignation') return `resigned: ${result.resigned}`;
    return result?.type === 'refused' ? result.code : (result?.type ?? 'nothing to do');
  }

  /** @param environments the limit of the token, which may change the services outside the previews */
  drainHost(number: number, draining: boolean, environments: readonly string[] | undefined): string {
    const limits = [...services.map((name) => ({ name, environments })), { name: agentService }];
    const ofAdmin = environments ? [] : [{ name: 'only-in-previews' }];
    const node = hosts[number % hosts.length] ?? '';
    const { result } = this.apply({ type: 'set-node-maintenance', node, draining, services: [...limits, ...ofAdmin] });
    return result.type === 'refused' ? result.code : result.type;
  }

  #resultOf(program: Program, action: Action): CommandResult | undefined {
    const { registration: own, limits } = program;
    const key = { name: own.name, id: own.id };
    const send = (command: Command): CommandResult => this.apply({ ...command, ...limits } as Command).result;
    const listed = this.state.catalog.find(own.name, own.id);
    const leaseId = this.#leaseIds.get(program);
    if (action === 'start') {
      // A host agent itself keeps a program in a preview from replacing one of its services.
      const isRefusedByAgent = own.compat && listed && isPreview(own.metadata.environment);
      return isRefusedByAgent ? undefined : send({ type: 'register', registration: own, validateDependencies: false });
    }
    if (leaseId === undefined) return undefined;
    const isListed = listed?.leaseId === leaseId;
    const tombstone = this.state.tombstone(own.name, own.id);
    if (action === 'end a drain' && (isListed || (tombstone?.leaseId === leaseId && tombstone.drain)))
      return send({ type: 'set-maintenance', ...key, draining: false });
    if (action === 'confirm a handover' && !own.compat) return send({ type: 'resign', ...key, leaseId, stopped: true });
    if (!isListed) return undefined;
    const run = { id: `run-${own.metadata.environment}` };
    const commands: Partial<Record<Action, Command>> = {
      stop: { type: 'deregister', ...key, leaseId },
      crash: { type: 'deregister', ...key, leaseId, reason: 'exit code 7' },
      drain: { type: 'set-maintenance', ...key, draining: true },
      'begin a restart': { type: 'set-maintenance', ...key, draining: true, restart: true, run },
      'set a weight': { type: 'set-maintenance', ...key, weight: 5 },
    };
    if (action === 'fail' || action === 'expire')
      return this.expire(leaseId, action === 'fail' ? 'unhealthy' : 'removed').result;
    const command = commands[action];
    return command && send(command);
  }
}
