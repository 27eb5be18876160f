import type { Facilities } from '../../../client/calls/facilities.ts';
import { jittered } from '../../../shared/base/backoff.ts';
import { nodeHeartbeatSeconds } from '../../../shared/model/nodes/node-times.ts';
import type { HeartbeatTarget } from '../../../shared/replicated/records.ts';
import { type MemberCalls, RefusalError } from '../member-calls.ts';
import type { HostLog } from '../problems.ts';

/** An instance that this agent registered under an earlier name of its node. */
export interface FormerInstance {
  /** The earlier name, in lower case. */
  readonly node: string;
  readonly target: HeartbeatTarget;
  readonly token?: string | undefined;
}

const retryMs = 30_000;

/** Removes what a renamed node has left at the members, which would otherwise list it for 72 hours. */
export class FormerNode {
  instances: readonly FormerInstance[] = [];
  readonly #members: MemberCalls;
  readonly #facilities: Facilities;
  readonly #log: HostLog;
  readonly #onChange: () => void;
  #cancel: (() => void) | null = null;

  constructor(members: MemberCalls, facilities: Facilities, log: HostLog, onChange: () => void) {
    this.#members = members;
    this.#facilities = facilities;
    this.#log = log;
    this.#onChange = onChange;
  }

  /** The removal waits a moment, so that the services keep their traffic until they are listed under the new name. */
  start(instances: readonly FormerInstance[]): void {
    // Without its lease, an instance cannot be told from one of another machine that has taken the name since.
    this.instances = instances.filter(({ target }) => target.lease_id !== undefined);
    this.#removeIn(nodeHeartbeatSeconds * 1_000);
  }

  stop(): void {
    this.#cancel?.();
    this.#cancel = null;
  }

  #removeIn(delayMs: number): void {
    if (this.instances.length > 0) this.#cancel = this.#facilities.after(delayMs, () => void this.#remove());
  }

  async #remove(): Promise<void> {
    const reported = new Set<string>();
    for (const instance of this.instances) {
      const { name, id, lease_id } = instance.target;
      const path = `/v1/services/${name}/${id}?lease_id=${lease_id}`;
      const error = await this.#members.send({ method: 'DELETE', path, token: instance.token }).then(
        () => null,
        (failure: unknown) => failure,
      );
      if (!this.#cancel) return;
      if (error && !(error instanceof RefusalError && error.isLasting)) break;
      const { node } = instance;
      if (error instanceof RefusalError && error.isOfToken && !reported.has(node)) {
        reported.add(node);
        this.#log.warn(
          { node },
          `This host was named ${node} before, and its token may not remove that node. Run "chora-manifest nodes remove ${node}" on a member.`,
        );
      }
      this.instances = this.instances.filter((each) => each !== instance);
      this.#onChange();
    }
    this.#removeIn(jittered(retryMs, this.#facilities.random()));
  }
}
