/** Says what happens to the service `web`, and applies each step both to the registry and to the model. */

import { interfacesAt } from '../server/api/selector/ways.ts';
import type { SimulatedRandom } from '../simulation/random.ts';
import { dayMs, hourMs, type Instance, minuteMs, ServiceModel } from './model.ts';
import type { Site } from './site.ts';

export const preview = 'pr-1-on-staging';

/** An instance can change between these labels. With the empty text, it has none. */
const standardLabels = ['', 'production', 'staging', 'development'];
const labels = [...standardLabels, '', 'production', 'staging', 'staging-qa', preview, preview];

/** This lease outlasts all gaps of a history. */
export const longLease = { heartbeat_interval: 3_600, unhealthy_after: 30_000_000, remove_after: 31_000_000 };

/** No sum of a few gaps is close to an hour or a week, where a second would decide. */
const gapsMs = [13 * minuteMs, 13 * minuteMs, 1.2 * hourMs, 1.2 * hourMs, 4 * dayMs, 8 * dayMs];

/** The leader writes an entry at least this often, so the state knows the new time afterwards. */
const settlingMs = 12_000;

export function registrationOf(name: string, { number, label, isMarked }: Instance): object {
  const metadata = { environment: label, ...(isMarked && { manifest_shared: true }) };
  return { name, id: `at-${number}`, version: '1.0.0', interfaces: interfacesAt(number), metadata };
}

export class History {
  readonly model = new ServiceModel();
  readonly titles: string[] = [];
  readonly #site: Site;

  constructor(site: Site) {
    this.#site = site;
  }

  /** Takes one random step. The fleet stays small, so that environments often lose their last instance. */
  step(random: SimulatedRandom): Promise<unknown> {
    const { instances, keepers } = this.model;
    if (random.chance(0.25))
      return keepers.length > 0 && random.chance(0.25)
        ? this.release(random.pick(keepers))
        : this.pass(random.pick(gapsMs));
    if (random.integer(6) >= instances.length) return this.start(random.pick(labels) || undefined, random.chance(0.25));
    const instance = random.pick(instances);
    const steps = [() => this.stop(instance), () => this.crash(instance)];
    if (instance.isSilent) steps.push(() => this.#recover(instance));
    else if (instance.isDrained) steps.push(() => this.#drain(instance, false));
    else {
      steps.push(
        () => this.#drain(instance, true),
        () => this.fallSilent(instance),
        () => this.expire(instance),
      );
      if (standardLabels.includes(instance.label ?? ''))
        steps.push(() => this.relabel(instance, random.pick(standardLabels) || undefined));
    }
    return random.pick(steps)();
  }

  async start(label: string | undefined, isMarked = false): Promise<Instance> {
    const instance = this.model.start(label, isMarked);
    this.#note(instance, `starts with the label ${label}${isMarked ? ', marked as shared' : ''}`);
    await this.#register(instance, longLease);
    return instance;
  }

  async relabel(instance: Instance, label: string | undefined): Promise<void> {
    this.#note(instance, `gets the label ${label}`);
    instance.label = label;
    await this.#register(instance, longLease);
  }

  async stop(instance: Instance): Promise<void> {
    this.#note(instance, 'stops');
    await this.#site.write('DELETE', pathOf(instance));
    this.model.remove(instance, 'stopped');
  }

  async crash(instance: Instance): Promise<void> {
    this.#note(instance, 'crashes');
    await this.#site.write('DELETE', pathOf(instance), { reason: 'exit code 7' });
    this.model.remove(instance, 'lost');
  }

  async fallSilent(instance: Instance, remove_after = longLease.remove_after): Promise<void> {
    this.#note(instance, 'falls silent');
    await this.#register(instance, { heartbeat_interval: 1, unhealthy_after: 2, remove_after });
    await this.#advance(4_000);
    instance.isSilent = true;
  }

  async expire(instance: Instance): Promise<void> {
    await this.fallSilent(instance, 3);
    this.#note(instance, 'expires');
    this.model.remove(instance, 'lost');
  }

  async pass(gapMs: number): Promise<void> {
    this.titles.push(`${gapMs / minuteMs} minutes pass`);
    this.#site.skip(gapMs - settlingMs);
    await this.#site.advance(settlingMs);
    this.model.pass(gapMs);
  }

  async release(environment: string): Promise<void> {
    this.titles.push(`expect 0 in ${environment}`);
    await this.#site.write('PUT', 'expectations/web', { count: 0, environment });
    this.model.release(environment);
  }

  async restartRegistry(): Promise<void> {
    this.titles.push('the registry restarts');
    await this.#site.restart();
    for (const instance of this.model.instances) instance.isPresumed = true;
    await this.#advance(3_000);
  }

  async #recover(instance: Instance): Promise<void> {
    this.#note(instance, 'recovers');
    await this.#register(instance, longLease);
    instance.isSilent = false;
  }

  async #drain(instance: Instance, draining: boolean): Promise<void> {
    this.#note(instance, draining ? 'drains' : 'ends its drain');
    await this.#site.write('PATCH', `${pathOf(instance)}/maintenance`, { draining, ...(draining && { force: true }) });
    instance.isDrained = draining;
  }

  #note({ number }: Instance, title: string): void {
    this.titles.push(`${number} ${title}`);
  }

  #register(instance: Instance, ttl: object): Promise<unknown> {
    instance.isPresumed = false;
    return this.#site.write('POST', 'services', { ...registrationOf('web', instance), ttl });
  }

  async #advance(durationMs: number): Promise<void> {
    await this.#site.advance(durationMs);
    this.model.pass(durationMs);
  }
}

const pathOf = ({ number }: Instance): string => `services/web/at-${number}`;
