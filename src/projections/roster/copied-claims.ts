/*
 * A sync copies instances, and not the claims of its peer region. So this file applies the rules of `claim-rules.ts` to the
 * events of the copies, separately for each region. Otherwise an outage of the peer's production would send the callers of
 * this region to staging.
 *
 * A copy shows less than its original. Its times begin when it was copied, and its removal does not say whether the instance
 * has crashed. Every removal of a labelled copy therefore counts as an outage.
 */

import type { EventHeader, InstanceHeader } from '../../shared/replicated/instance-header.ts';
import type { Environment } from '../../shared/replicated/records.ts';
import type { ListedService } from '../../state/registry/catalog/listed-service.ts';
import type { ReadonlyCopies } from '../../state/registry/sources/copies.ts';
import { ClaimTable, roundedUp } from './claim-table.ts';
import { isRemoval } from './observations.ts';
import { graceMs, lapseMs, memoryMs } from './roster.ts';
import type { CopiedClaim } from './stored-claims.ts';

export class CopiedClaims {
  /** The entries of a service are found by their region. */
  readonly table = new ClaimTable<CopiedClaim>();
  readonly #copies: ReadonlyCopies;
  readonly #ended: (service: string) => void;
  /** No entry ends after this time. */
  #latestEndMs = 0;

  /** @param ended is called when a claim ends without an event of its service */
  constructor(copies: ReadonlyCopies, ended: (service: string) => void) {
    this.#copies = copies;
    this.#ended = ended;
  }

  /** Takes the event of a copy. Its catalog must have the change already. */
  take(header: EventHeader): void {
    const { instance, atMs } = header;
    const hasLeft = isRemoval(header);
    const previous = hasLeft ? instance : header.previous;
    const [before, after] = [roleOf(previous), hasLeft ? undefined : roleOf(instance)];
    if (before === after) return;
    const { name: service, datacenter: region = '', metadata } = instance.registration;
    const isLabelled = metadata.environment === 'production';
    const known = this.table.get(service, region);
    const counts = countsOf(this.#copies.of(region)?.service(service));
    const had = (role: 'running' | 'rival') => counts[role] + Number(before === role) - Number(after === role) > 0;

    // Two environments without a noted time have run beside each other since before the upgrade.
    const hasRunBeside = had('running') && had('rival') && atMs >= (known?.besideSinceMs ?? 0) + graceMs;
    const isKept = known?.isKept || hasRunBeside || (hasLeft && isLabelled);
    const stoppedSinceMs = before === 'running' ? previous?.registeredAtMs : undefined;
    const sinceMs = Math.min(known?.sinceMs ?? atMs, stoppedSinceMs ?? atMs);
    const isLongRunning = known?.isLongRunning || atMs >= sinceMs + lapseMs;
    const isBeside = counts.running > 0 && counts.rival > 0;
    const isListed = counts.ofProduction > 0;
    // Unlabelled copies that run alone cannot earn a claim, so they get no entry.
    const hasPast = known !== undefined || isKept || isBeside || (before === 'running' && isLabelled);
    if (!(isListed ? hasPast : isKept)) return void this.table.delete(service, region);
    this.add({
      service,
      claim: 'copied',
      environment: 'production',
      region,
      isKept,
      isLongRunning,
      sinceMs: counts.running > 0 ? sinceMs : undefined,
      besideSinceMs: isBeside ? (known?.besideSinceMs ?? atMs) : undefined,
      untilMs: isListed ? undefined : (known?.untilMs ?? endAfter(atMs, isLongRunning)),
    });
  }

  /** An alignment can arrive after the removal of its entry's region, and must not bring that entry back. */
  add(entry: CopiedClaim): void {
    if (!this.#copies.of(entry.region)) return;
    this.table.set(entry);
    this.#latestEndMs = Math.max(this.#latestEndMs, entry.untilMs ?? 0);
  }

  /** Ends the claims on a service, except in the regions whose production still runs it. */
  retire(service: string): void {
    const entries = this.table.entriesOf(service);
    this.#end(entries.filter(({ region }) => countsOf(this.#copies.of(region)?.service(service)).running === 0));
  }

  endRegion(region: string): void {
    this.#end([...this.table.byService.values()].flatMap((entries) => entries.get(region) ?? []));
  }

  #end(entries: readonly CopiedClaim[]): void {
    for (const { service, region, isKept } of entries) {
      this.table.delete(service, region);
      if (isKept) this.#ended(service);
    }
  }

  /** Call this before the events of each new time. */
  pass(nowMs: number): void {
    // An end far in the future came from a leader whose clock was ahead, and must not last until then.
    const latestMs = nowMs + memoryMs + lapseMs;
    if (this.#latestEndMs > latestMs) {
      this.#latestEndMs = latestMs;
      for (const entry of [...this.table.timed])
        if ((entry.untilMs ?? 0) > latestMs) this.add({ ...entry, untilMs: endAfter(nowMs, entry.isLongRunning) });
    }
    if (this.table.isDue(nowMs)) for (const { service } of this.table.takeEnded(nowMs)) this.#ended(service);
  }
}

const endAfter = (atMs: number, isLongRunning: boolean): number =>
  roundedUp(atMs + (isLongRunning ? memoryMs : lapseMs), 1_000);

/** A copy of production is `running` or `failed`. A `rival` runs in staging or development. */
function roleOf(copy: InstanceHeader | null): 'running' | 'failed' | 'rival' | undefined {
  if (!copy) return undefined;
  const { environment = 'production' } = copy.registration.metadata;
  const hasFailed = copy.status === 'unhealthy';
  if (environment === 'production') return hasFailed ? 'failed' : 'running';
  return !hasFailed && (environment === 'staging' || environment === 'development') ? 'rival' : undefined;
}

function countsOf(listed: ListedService | undefined): Record<'running' | 'rival' | 'ofProduction', number> {
  if (!listed) return { running: 0, rival: 0, ofProduction: 0 };
  const runningIn = (environment: Environment) => listed.sizeIn(environment) - listed.countsIn(environment).unhealthy;
  return {
    running: runningIn('production') + listed.healthyWithoutEnvironment,
    rival: runningIn('staging') + runningIn('development'),
    ofProduction: listed.size - listed.furtherEnvironments - listed.sizeIn('staging') - listed.sizeIn('development'),
  };
}
