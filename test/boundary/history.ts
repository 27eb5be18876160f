/** Generates what happens to the service `web`, and applies each step both to the registry and to the model. */

import { interfacesAt } from '../server/api/selector/ways.ts';
import type { SimulatedRandom } from '../simulation/random.ts';
import { hourMs, type Instance, minuteMs, ServiceModel } from './model.ts';
import type { Site } from './site.ts';

export const preview = 'pr-1-on-staging';

/** With the empty text, an instance has no environment. */
const environments = [
  '',
  '',
  'production',
  'production',
  'staging',
  'staging',
  'development',
  'staging-qa',
  preview,
  preview,
];

const longLease = { heartbeat_interval: 1, unhealthy_after: 40_000, remove_after: 80_000 };

/** No sum of a few gaps is close to ten minutes, an hour or a week, where a second would decide. */
const gapsMs = [13 * minuteMs, 13 * minuteMs, 13 * minuteMs, 1.2 * hourMs, 1.2 * hourMs, 8 * 24 * hourMs];

/** The leader writes an entry at least this often, so the state knows the new time afterwards. */
const settlingMs = 12_000;

export function registrationOf(name: string, { number, environment, isMarked }: Instance): object {
  const metadata = { environment, ...(isMarked && { manifest_shared: true }) };
  return { name, id: `at-${number}`, version: '1.0.0', interfaces: interfacesAt(number), metadata };
}

type Step = readonly [title: string, run: () => Promise<unknown>];

export class History {
  readonly model = new ServiceModel();
  readonly titles: string[] = [];
  readonly #site: Site;
  readonly #random: SimulatedRandom;
  #started = 0;

  constructor(site: Site, random: SimulatedRandom) {
    this.#site = site;
    this.#random = random;
  }

  /** Takes one random step. The fleet stays small, so that environments often lose their last instance. */
  async step(): Promise<void> {
    const [random, { instances }] = [this.#random, this.model];
    // The manual leaves open whether a silent instance without an environment prolongs a kept claim.
    const ofProduction = this.model.reachedBy({ host: 'production' });
    const isOpen = ofProduction.length > 0 && ofProduction.every((each) => each.isSilent && !each.environment);
    const [title, run] =
      random.chance(0.25) && !isOpen
        ? random.pick([this.#gap(), this.#gap(), this.#gap(), ...this.#retirements()])
        : random.integer(6) >= instances.length
          ? this.#start()
          : this.#change(random.pick(instances));
    this.titles.push(title);
    await run();
  }

  async restartRegistry(): Promise<void> {
    this.titles.push('the registry restarts');
    await this.#site.restart();
    for (const instance of this.model.instances) instance.isPresumed = true;
    await this.#pass(3_000);
  }

  #start(): Step {
    const environment = this.#random.pick(environments) || undefined;
    const instance = { number: ++this.#started, environment, isMarked: this.#random.chance(0.25) };
    const run = async () => {
      await this.#register(instance, longLease);
      this.model.start(instance);
    };
    return [`${instance.number} starts in ${environment}${instance.isMarked ? ', marked as shared' : ''}`, run];
  }

  #change(instance: Instance): Step {
    const [site, model, path] = [this.#site, this.model, `services/web/at-${instance.number}`];
    const leave = async (how: 'stopped' | 'lost') => {
      await site.write('DELETE', path, how === 'lost' ? { reason: 'exit code 7' } : undefined);
      model.remove(instance, how);
    };
    const drain = async (draining: boolean) => {
      await site.write('PATCH', `${path}/maintenance`, { draining, ...(draining && { force: true }) });
      model.change(instance, { isDrained: draining });
    };
    const fallSilent = async (remove_after: number) => {
      await this.#register(instance, { heartbeat_interval: 1, unhealthy_after: 2, remove_after });
      await this.#pass(4_000);
      model.change(instance, { isSilent: true });
    };
    const recover = async () => {
      await this.#register(instance, longLease);
      model.change(instance, { isSilent: false });
    };
    const steps: Step[] = [
      ['stops', () => leave('stopped')],
      ['crashes', () => leave('lost')],
    ];
    if (instance.isSilent) steps.push(['recovers', recover]);
    else if (instance.isDrained) steps.push(['ends its drain', () => drain(false)]);
    else
      steps.push(
        ['drains', () => drain(true)],
        ['falls silent', () => fallSilent(longLease.remove_after)],
        ['expires', () => fallSilent(3).then(() => model.remove(instance, 'lost'))],
      );
    const [title, run] = this.#random.pick(steps);
    return [`${instance.number} ${title}`, run];
  }

  #gap(): Step {
    const gapMs = this.#random.pick(gapsMs);
    const run = async () => {
      this.#site.skip(gapMs - settlingMs);
      await this.#site.advance(settlingMs);
      this.model.pass(gapMs);
    };
    return [`${gapMs / minuteMs} minutes pass`, run];
  }

  #retirements(): Step[] {
    return this.model.absentClaimants.map((environment) => [
      `expect 0 in ${environment}`,
      async () => {
        await this.#site.write('PUT', 'expectations/web', { count: 0, environment });
        this.model.retire(environment);
      },
    ]);
  }

  #register(instance: Instance, ttl: object): Promise<unknown> {
    instance.isPresumed = false;
    return this.#site.write('POST', 'services', { ...registrationOf('web', instance), ttl });
  }

  async #pass(durationMs: number): Promise<void> {
    await this.#site.advance(durationMs);
    this.model.pass(durationMs);
  }
}
