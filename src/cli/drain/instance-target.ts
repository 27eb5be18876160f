import type { Environment } from '../../client/calls/environment.ts';
import { environmentOf, isGuarded, minimumOf } from '../../model/drains/guard.ts';
import { RegistryError } from '../../model/errors.ts';
import { agentService, nodeKey, nodeNameOf } from '../../model/nodes/nodes.ts';
import type { InstanceRecord, MaintenanceResult, MaintenanceUpdate } from '../../model/records.ts';
import type { InstanceKey } from '../../model/service.ts';
import { isUnobserved, proofMsOf, Recovery } from './recovery.ts';
import { type DrainClient, type DrainRequest, hasCode, isTemporary, type RestartTarget } from './target.ts';

/** A command that has failed does not wait longer than this to describe the instance. */
const lastLookMs = 2_000;

/** Returns the minimum that applies to the drain of one instance, or 0. */
function minimumFor(instances: readonly InstanceRecord[], own: InstanceRecord, { min_up = 0 }: DrainRequest): number {
  return Math.max(min_up, minimumOf(instances, environmentOf(own)));
}

/** Adds the declared minimum to a request. Members of 0.2.0 do not know a declared minimum, but fail for `min_up`. */
function guarded(update: MaintenanceUpdate, instances: readonly InstanceRecord[]): MaintenanceUpdate {
  const own = instances.find(({ id }) => id === update.id);
  const minimum = own && isGuarded(own) && !update.force ? minimumFor(instances, own, update) : 0;
  return minimum > 0 ? { ...update, min_up: minimum } : update;
}

/** Drains an instance, so that no release of the registry can do it unguarded. */
export async function drainInstance(client: DrainClient, update: MaintenanceUpdate): Promise<MaintenanceResult> {
  const instances = await client.getInstances(update.name).catch((error: unknown) => {
    if (isTemporary(error)) throw error;
    // The write fails for the same cause, such as an invalid name, and reports it in its own terms.
    return [];
  });
  return client.setMaintenance(guarded(update, instances));
}

export interface InstanceRestart {
  readonly client: DrainClient;
  readonly environment: Environment;
  readonly request: DrainRequest;
  /** The command line that ends the drain. */
  readonly undoLine: string;
  readonly stopped?: AbortSignal | undefined;
}

/** The restart of one instance. */
export class InstanceTarget implements RestartTarget {
  readonly label: string;
  unguarded: readonly string[] = [];
  unobserved: readonly string[] = [];
  leastReturnMs = 0;
  readonly #key: InstanceKey;
  readonly #restart: InstanceRestart;
  #idsBefore: ReadonlySet<string> = new Set();
  #recovery = new Recovery(undefined);
  /** True if this command has begun the drain, or may have. */
  #ownsDrain = false;
  /** True if the registry has confirmed the drain, which it then keeps for an instance that is not registered. */
  #isDrained = false;

  constructor(key: InstanceKey, restart: InstanceRestart) {
    this.label = `${key.name}/${key.id}`;
    this.#key = key;
    this.#restart = restart;
  }

  async drain(): Promise<'draining' | 'unregistered'> {
    const { client, request } = this.#restart;
    const { instances, own } = await this.#read();
    this.#idsBefore = new Set(instances.map(({ id }) => id));
    this.#recovery = new Recovery(own?.lease_id);
    if (own) {
      this.unguarded = minimumFor(instances, own, request) === 0 ? [own.name] : [];
      this.unobserved = isUnobserved(own, await this.#nodeOf(own)) ? [this.label] : [];
      this.leastReturnMs = proofMsOf(own);
    }
    const wasInUse = own !== undefined && !own.draining;
    try {
      const update = { ...this.#key, draining: true, restart: true, ...request };
      const { revision } = await client.setMaintenance(guarded(update, instances));
      // The write changes nothing if a failed restart has left its drain, and that drain is not this command's to undo.
      this.#ownsDrain ||= wasInUse || (own !== undefined && revision > own.revision);
    } catch (error) {
      if (hasCode(error, 'service_not_found')) return this.#unregistered();
      this.#ownsDrain ||= wasInUse && hasCode(error, 'outcome_unknown');
      throw error;
    }
    this.#isDrained = true;
    return 'draining';
  }

  /** Returns the instance that stands for the record's node, if it has one, and if the token may read it. */
  async #nodeOf(record: InstanceRecord): Promise<InstanceRecord | undefined> {
    const { client, stopped: signal } = this.#restart;
    const node = nodeNameOf(record);
    if (node === undefined) return undefined;
    try {
      return (await client.list({ services: [agentService], metadata: { [nodeKey]: node } }, { signal }))[0];
    } catch (error) {
      if (hasCode(error, 'forbidden')) return undefined;
      throw error;
    }
  }

  /**
   * A failed release can leave an instance unregistered, and its repair must be possible. But with a mistyped id, the
   * command would restart a serving instance without any guard. The history tells the two cases apart.
   */
  async #unregistered(): Promise<'unregistered'> {
    const { client, request, stopped } = this.#restart;
    const query = { services: [this.#key.name], instance_id: this.#key.id, limit: 1 };
    if (request.force || (await client.history(query, { signal: stopped })).changes.length > 0) return 'unregistered';
    const message = `${this.label} is not registered, and the history does not know it. If the id is right, add --force.`;
    throw new RegistryError('service_not_found', message);
  }

  async isOutOfUse(): Promise<boolean> {
    const { own } = await this.#read();
    return !own || own.draining === true;
  }

  async takeBack(): Promise<boolean> {
    if (!this.#ownsDrain) return false;
    await this.finish().catch((error: unknown) => {
      if (!hasCode(error, 'service_not_found')) throw error;
    });
    return true;
  }

  async obstacle(): Promise<string | null> {
    const { instances, own } = await this.#read().catch((error: unknown) => {
      this.#recovery.reset();
      throw error;
    });
    if (own) {
      const missing = this.#recovery.observe(own, this.#restart.environment.monotonicMs());
      if (missing === null) return null;
      if (own.status === 'up') return `${this.label} ${missing}`;
      return `${this.label} ${missing}${this.#newIdText(instances)}`;
    }
    this.#recovery.reset();
    return `${this.label} is not registered${this.#newIdText(instances)}`;
  }

  #newIdText(instances: readonly InstanceRecord[]): string {
    const added = instances.find(({ id }) => id !== this.#key.id && !this.#idsBefore.has(id));
    if (!added) return '';
    return `. If it has returned as ${added.id}, give it a fixed id: an instance with a new id cannot be recognised`;
  }

  finish(): Promise<MaintenanceResult> {
    const { client, request } = this.#restart;
    return client.setMaintenance({ ...this.#key, draining: false, restart: true, force: request.force });
  }

  async aftermath(): Promise<{ readonly state: string; readonly hint: string }> {
    const { client, undoLine } = this.#restart;
    const found = await client
      .getInstances(this.#key.name, { instance_id: this.#key.id }, { timeoutMs: lastLookMs })
      .catch(() => null);
    const rerun = 'repair the instance, and run this command again';
    if (found === null || (found[0] ? found[0].draining : this.#isDrained))
      return { state: `${this.label} stays drained`, hint: `${rerun}. If it works, end the drain with: ${undoLine}` };
    const state = found[0] ? 'has registered again without its drain' : 'is not registered, so it has no drain';
    return { state: `${this.label} ${state}`, hint: rerun };
  }

  async #read(): Promise<{ readonly instances: readonly InstanceRecord[]; readonly own: InstanceRecord | undefined }> {
    const instances = await this.#restart.client.getInstances(this.#key.name, {}, { signal: this.#restart.stopped });
    return { instances, own: instances.find(({ id }) => id === this.#key.id) };
  }
}
