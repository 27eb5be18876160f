import { GroupedSets } from '../../../shared/replicated/collections/grouped-sets.ts';
import type { InstanceHeader } from '../../../shared/replicated/instance-header.ts';

/** Indexes the instances whose drain a run holds, so that a command need not search its whole service for them. */
export class RestartingInstances {
  readonly #byService = new GroupedSets<string>();
  readonly #byRun = new GroupedSets<string>();

  idsOf(service: string): ReadonlySet<string> {
    return this.#byService.of(service);
  }

  idsOfRun(service: string, run: string): ReadonlySet<string> {
    return this.#byRun.of(`${service} ${run}`);
  }

  add(instance: InstanceHeader): void {
    this.#change('add', instance);
  }

  remove(instance: InstanceHeader): void {
    this.#change('delete', instance);
  }

  #change(how: 'add' | 'delete', { registration, maintenance }: InstanceHeader): void {
    if (!maintenance?.run) return;
    const { name, id } = registration;
    this.#byService[how](name, id);
    this.#byRun[how](`${name} ${maintenance.run.id}`, id);
  }
}
