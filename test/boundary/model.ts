/**
 * States who reaches which instances of one service. It imports nothing from the product, so that it can contradict the product.
 *
 * 1. An instance without a label is production's, whatever its health.
 * 2. A caller with an environment stays in it. A preview then tries its base. If these lack the service, the caller gets only
 *    shared instances.
 * 3. A caller without an environment gets production if production has the service or keeps its name, and otherwise staging
 *    and development.
 * 4. Production keeps a name when an instance leaves that was listed for an hour, or that has the label `production` while
 *    staging or development has the service. It keeps the name until `expect NAME 0`, or until no environment has had the
 *    service for seven days. A preview keeps a name for an hour after its last instance has crashed or expired.
 */

export const minuteMs = 60_000;
export const hourMs: number = 60 * minuteMs;
export const dayMs: number = 24 * hourMs;

export interface Instance {
  /** The instance has the address `10.0.0.N`. */
  readonly number: number;
  label: string | undefined;
  /** Its metadata has `manifest_shared: true`. */
  readonly isMarked: boolean;
  readonly listedSinceMs: number;
  isDrained?: boolean;
  isSilent?: boolean;
  /** The instance has not reported since the registry restarted. */
  isPresumed?: boolean;
}

/** Each field is an environment. The first one that is set decides. */
export interface Caller {
  /** The caller names this environment in a label or a filter of its lookup. */
  readonly named?: string;
  /** The option of a client, or the header `X-Manifest-Own-Environment`. */
  readonly setting?: string;
  /** The label in the registration of the caller's process. */
  readonly label?: string;
  /** The only environment that the caller's token may write. */
  readonly token?: string;
  /** `MANIFEST_ENVIRONMENT` of the caller's host agent. */
  readonly host?: string;
}

const baseOf = (environment: string): string | undefined => environment.split('-on-')[1];

/** This is rule 1. */
const homeOf = ({ label }: Instance): string => label ?? 'production';

export class ServiceModel {
  readonly instances: Instance[] = [];
  #nowMs = 0;
  #started = 0;
  #lastDepartureMs = 0;
  /** The environments that keep the name, each with the time of the departure that caused it. */
  readonly #keptSinceMs = new Map<string, number>();

  /** Returns the instances that a caller reaches, whatever their health is. These are rules 2 and 3. */
  reachedBy({ named, setting, label, token, host }: Caller): Instance[] {
    if (named) return this.instances.filter((each) => each.label === named);
    const own = setting ?? label ?? token ?? host;
    const tried = own ? [own, baseOf(own)] : ['production'];
    const chosen = tried.find((each) => each && (this.#in(each).length > 0 || this.#keptSinceMs.has(each)));
    if (chosen) return this.#in(chosen);
    return own ? this.#in('production').filter(({ isMarked }) => isMarked) : this.#in('staging', 'development');
  }

  /** The environments that keep the name. */
  get keepers(): string[] {
    return [...this.#keptSinceMs.keys()];
  }

  start(label: string | undefined, isMarked: boolean): Instance {
    const instance = { number: ++this.#started, label, isMarked, listedSinceMs: this.#nowMs };
    this.instances.push(instance);
    if (label && baseOf(label)) this.#keptSinceMs.delete(label);
    return instance;
  }

  /** This is the beginning of rule 4. */
  remove(instance: Instance, how: 'stopped' | 'lost'): void {
    this.instances.splice(this.instances.indexOf(instance), 1);
    this.#lastDepartureMs = this.#nowMs;
    const home = homeOf(instance);
    const wasListedForAnHour = this.#nowMs - instance.listedSinceMs >= hourMs;
    const isContested = instance.label === 'production' && this.#in('staging', 'development').length > 0;
    const isLostPreview = baseOf(home) !== undefined && how === 'lost' && this.#in(home).length === 0;
    if (home === 'production' ? wasListedForAnHour || isContested : isLostPreview)
      this.#keptSinceMs.set(home, this.#nowMs);
  }

  /** Applies `expect NAME 0`. */
  release(environment: string): void {
    this.#keptSinceMs.delete(environment);
  }

  /** This is the end of rule 4. */
  pass(durationMs: number): void {
    this.#nowMs += durationMs;
    const isAbandoned = this.instances.length === 0 && this.#nowMs - this.#lastDepartureMs >= 7 * dayMs;
    for (const [keeper, sinceMs] of this.#keptSinceMs)
      if (keeper === 'production' ? isAbandoned : this.#nowMs - sinceMs >= hourMs) this.release(keeper);
  }

  #in(...environments: (string | undefined)[]): Instance[] {
    return this.instances.filter((each) => environments.includes(homeOf(each)));
  }
}

/** An interface returns all instances that a caller reaches, those that serve, or else also those that only drain. */
export type Choice = 'all' | 'serving' | 'serving or draining';

/** Applies the traffic table of docs/failures-reference.md, and returns the sorted numbers. */
export function chosenAmong(reached: readonly Instance[], choice: Choice): number[] {
  const healthy = reached.filter(({ isSilent }) => !isSilent);
  const serving = healthy.filter(({ isDrained }) => !isDrained);
  const chosen = { all: reached, serving, 'serving or draining': serving.length > 0 ? serving : healthy }[choice];
  return chosen.map(({ number }) => number).sort((one, other) => one - other);
}
