import type { Facilities } from '../../client/calls/facilities.ts';
import { SharedWork } from '../../shared/base/runtime/shared-work.ts';
import type { HostNode } from '../../shared/model/nodes/node-records.ts';
import { drainsQuery } from '../member-link.ts';
import type { MemberCalls } from './member-calls.ts';
import { agentParameter } from './removals.ts';

/** The check with which Consul's API shows that a service is drained. */
export interface DrainCheck {
  readonly CheckID: string;
  readonly ServiceID: string;
  readonly Status: string;
  readonly Type: string;
}

/** A load balancer takes a slow response for a failure, so the members get only this time. */
const patienceMs = 750;

/** Knows which services of the host are drained. An operator drains at the members, so only they can tell. */
export class HostDrains {
  readonly #members: MemberCalls;
  readonly #facilities: Facilities;
  readonly #node: () => HostNode;
  readonly #asking = new SharedWork(
    () => this.#ask(),
    async () => {},
  );
  #known: readonly DrainCheck[] = [];

  constructor(members: MemberCalls, facilities: Facilities, node: () => HostNode) {
    this.#members = members;
    this.#facilities = facilities;
    this.#node = node;
  }

  /** While no member responds, it returns the drains of the last response. */
  async current(): Promise<readonly DrainCheck[]> {
    if (!this.#members.isCutOff) await this.#asking.result();
    return this.#known;
  }

  async #ask(): Promise<void> {
    const patience = new AbortController();
    const cancel = this.#facilities.after(patienceMs, () => patience.abort());
    const path = `${drainsQuery}&${agentParameter(this.#node())}`;
    const checks = await this.#members
      .send<Record<string, DrainCheck>>({ method: 'GET', path, signal: patience.signal })
      .catch(() => null);
    cancel();
    if (checks) this.#known = Object.values(checks);
  }
}
