import type { ServiceDefault } from '../../../src/agent/config/agent-config.ts';
import type { HostConfig } from '../../../src/agent/services/host.ts';
import type { InstanceRecord } from '../../../src/shared/replicated/records.ts';
import type { Secured } from '../../server/security/secured.ts';
import { TestHost } from './test-host.ts';

export type Entry = Partial<ServiceDefault>;

export const tcp = { type: 'tcp', interval: '1s' } as const;

let names = 0;

/** A host with one service name of its own. An entry without a name applies to all services. */
export class HostWithDefaults extends TestHost {
  readonly name = `app${++names}`;
  /** The targets that have been probed. */
  readonly probed = new Set<string>();
  /** Whether the programs of the host respond to probes. */
  isAlive = true;

  constructor(member: Secured, entries: readonly Entry[], config: Partial<HostConfig> = {}) {
    super(member, config);
    this.#configure(entries);
    this.probe = async ({ options }) => {
      this.probed.add(options.target);
      return this.isAlive ? { status: 'passing', output: 'Connected' } : { status: 'critical', output: 'Refused' };
    };
  }

  #configure(entries: readonly Entry[]): void {
    this.config = { ...this.config, serviceDefaults: entries.map((each) => ({ name: '*', meta: {}, ...each })) };
  }

  async reloadWith(...entries: readonly Entry[]): Promise<void> {
    this.#configure(entries);
    await this.services.reload(this.config);
  }

  register(ID: string, more: object = {}, token?: string): Promise<number> {
    return this.put('service/register', { ID, Name: this.name, Port: 80, ...more }, token);
  }

  /** Returns the ids that callers with `?passing` get. */
  async passing(): Promise<string[]> {
    await this.settle();
    const entries: { Service: { ID: string } }[] = await this.atMember(`health/service/${this.name}?passing`);
    return entries.map(({ Service }) => Service.ID).sort();
  }

  async recordOf(id: string): Promise<InstanceRecord> {
    await this.settle();
    const records: InstanceRecord[] = await this.atMember(`services/${this.name}/instances`);
    const record = records.find((each) => each.id.startsWith(`${id}-`));
    if (!record) throw new Error(`The member does not list ${id}.`);
    return record;
  }
}
