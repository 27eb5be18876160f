/**
 * States who reaches which instances of one service. It follows the tables of docs/environments-reference.md, and imports
 * nothing from the product, so that it can contradict the product.
 */

export const minuteMs = 60_000;
export const hourMs: number = 60 * minuteMs;
const weekMs = 7 * 24 * hourMs;

export interface Instance {
  /** The instance has the address `10.0.0.N`. */
  readonly number: number;
  readonly environment: string | undefined;
  /** Its metadata has `manifest_shared: true`. */
  readonly isMarked?: boolean;
  isDrained?: boolean;
  isSilent?: boolean;
  /** The instance has not reported since the registry restarted. */
  isPresumed?: boolean;
}

/** Each field is an environment. */
export interface Caller {
  /** The option of a client. */
  readonly setting?: string;
  /** The only environment of the caller's token. */
  readonly token?: string;
  /** `MANIFEST_ENVIRONMENT` of the caller's host agent. */
  readonly host?: string;
  /** The caller names this environment in a label or a filter. */
  readonly named?: string;
}

const rivals = ['staging', 'development'];
const baseOf = (environment: string): string | undefined => environment.split('-on-')[1];
const homeOf = ({ environment }: Instance): string => environment ?? 'production';

export class ServiceModel {
  readonly instances: Instance[] = [];
  #nowMs = 0;
  /** Since when each environment has had a healthy instance without a gap, drained or not. */
  readonly #runsSinceMs = new Map<string, number>();
  /** Since when each environment has had a healthy instance that is not drained. */
  readonly #servesSinceMs = new Map<string, number>();
  /** When the last instance of each environment has left. */
  readonly #leftMs = new Map<string, number>();
  /** These environments have served for an hour, so they are remembered for a week. */
  readonly #longRunning = new Set<string>();
  readonly #keptClaims = new Set<string>();

  /** Returns the instances that a caller reaches, whatever their health is. */
  reachedBy({ setting, token, host, named }: Caller): Instance[] {
    if (named) return this.#labelled(named);
    if (setting === 'production' && this.#labelled(setting).length > 0) return this.#labelled(setting);
    const preferred = token && rivals.includes(token) ? token : undefined;
    const own = setting ?? (preferred ? undefined : token) ?? host;
    const ofProduction = this.#of('production');
    if (own === 'production') return ofProduction;
    const claimant = (own ? [own, baseOf(own)] : [preferred]).find((each) => each && this.#claims(each));
    if (claimant) return this.#labelled(claimant);
    if (own) return ofProduction.filter(({ isMarked }) => isMarked);
    if (this.#claims('production')) return ofProduction;
    return [...ofProduction, ...rivals.flatMap((each) => this.#of(each))];
  }

  /** Returns the environments whose kept claim alone hides other instances now. */
  get decidingClaims(): string[] {
    const hides = (claimant: string) => (claimant === 'production' ? rivals : [baseOf(claimant) ?? '']);
    return [...this.#keptClaims].filter(
      (each) => !this.#hasClaimingInstance(each) && hides(each).some((other) => this.#of(other).length > 0),
    );
  }

  /** Returns the environments that keep a claim without having an instance. */
  get absentClaimants(): string[] {
    return [...this.#keptClaims].filter((each) => this.#of(each).length === 0);
  }

  start(instance: Instance): void {
    this.instances.push(instance);
    if (homeOf(instance) !== 'production') this.#keptClaims.delete(homeOf(instance));
    this.#noteWhoRuns();
  }

  change(instance: Instance, state: Pick<Instance, 'isDrained' | 'isSilent'>): void {
    Object.assign(instance, state);
    this.#noteWhoRuns();
  }

  remove(instance: Instance, how: 'stopped' | 'lost'): void {
    const home = homeOf(instance);
    const wasAlone = !rivals.some((each) => this.#isRemembered(each));
    if (instance.environment === 'production' && (how === 'lost' || !wasAlone || this.#longRunning.has(home)))
      this.#keptClaims.add(home);
    this.instances.splice(this.instances.indexOf(instance), 1);
    this.#leftMs.set(home, this.#nowMs);
    if (baseOf(home) && how === 'lost' && this.#of(home).length === 0) this.#keptClaims.add(home);
    this.#noteWhoRuns();
  }

  /** Applies `expect NAME 0` to an environment without instances. */
  retire(environment: string): void {
    this.#keptClaims.delete(environment);
    this.#longRunning.delete(environment);
    this.#leftMs.delete(environment);
  }

  pass(durationMs: number): void {
    this.#nowMs += durationMs;
    const ranMs = (each: string) => this.#nowMs - (this.#runsSinceMs.get(each) ?? this.#nowMs);
    for (const [each, sinceMs] of this.#servesSinceMs) if (this.#nowMs >= sinceMs + hourMs) this.#longRunning.add(each);
    if (rivals.some((each) => Math.min(ranMs(each), ranMs('production')) >= 10 * minuteMs))
      this.#keptClaims.add('production');
    for (const each of this.#leftMs.keys()) if (!this.#isRemembered(each)) this.retire(each);
  }

  #claims(environment: string): boolean {
    return this.#keptClaims.has(environment) || this.#hasClaimingInstance(environment);
  }

  #hasClaimingInstance(environment: string): boolean {
    return this.#of(environment).some((each) => each.environment !== undefined || !each.isSilent);
  }

  #isRemembered(environment: string): boolean {
    const [leftMs, keptMs] = [this.#leftMs.get(environment), this.#longRunning.has(environment) ? weekMs : hourMs];
    return this.#of(environment).length > 0 || (leftMs !== undefined && this.#nowMs < leftMs + keptMs);
  }

  #noteWhoRuns(): void {
    for (const each of ['production', ...rivals]) {
      const note = (sinceMs: Map<string, number>, choice: Choice) => {
        if (chosenAmong(this.#of(each), choice).length === 0) sinceMs.delete(each);
        else if (!sinceMs.has(each)) sinceMs.set(each, this.#nowMs);
      };
      note(this.#runsSinceMs, 'serving or draining');
      note(this.#servesSinceMs, 'serving');
    }
  }

  #of(environment: string): Instance[] {
    return this.instances.filter((each) => homeOf(each) === environment);
  }

  #labelled(environment: string): Instance[] {
    return this.instances.filter((each) => each.environment === environment);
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
