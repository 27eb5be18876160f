import { type Facilities, sleep } from '../../../client/calls/facilities.ts';
import type { HostLog } from '../problems.ts';

/**
 * Returns the address at which other machines reach this one now, or `null` if there is none. It never rejects.
 * @param saved the address from before the start of the agent
 */
export type FindAddress = (saved?: string) => Promise<string | null>;

const lookMs = 1_000;

/** Follows the address of the machine. */
export class NodeAddress {
  /** While the address is lost, this is the last one. */
  value: string;
  isLost = false;
  readonly #find: FindAddress;
  readonly #log: HostLog;

  constructor(configured: string, find: FindAddress | undefined, log: HostLog) {
    this.value = configured;
    this.#find = find ?? (async () => configured);
    this.#log = log;
  }

  async start(saved: string | undefined): Promise<void> {
    this.#use(await this.#find(saved));
    if (this.isLost && saved) this.value = saved;
  }

  async follow(facilities: Facilities, signal: AbortSignal, onChange: () => void): Promise<void> {
    while (!signal.aborted) {
      await sleep(facilities, lookMs, signal);
      if (!signal.aborted && this.#use(await this.#find()) && !signal.aborted) onChange();
    }
  }

  /** Returns whether anything has changed. */
  #use(address: string | null): boolean {
    if (address === (this.isLost ? null : this.value)) return false;
    if (address) this.#log.info({ address }, 'the node has a new address');
    else this.#log.warn({}, 'the machine has no address that leads to the members, so its services get no heartbeats');
    this.isLost = address === null;
    this.value = address ?? this.value;
    return true;
  }
}
