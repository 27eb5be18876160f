import { setImmediate } from 'node:timers/promises';
import { onTestFinished } from 'vitest';
import { type MemberRequest, type MemberResponse, NoMemberError } from '../../../src/agent/member-link.ts';
import { MemberCalls } from '../../../src/agent/services/member-calls.ts';
import { HostProblems } from '../../../src/agent/services/problems.ts';
import { Registrar } from '../../../src/agent/services/registrar.ts';
import { nodeSlot } from '../../../src/agent/services/slot.ts';
import { sleep } from '../../../src/client/calls/facilities.ts';
import type { HostedInstance } from '../../../src/shared/model/nodes/hosted.ts';
import { call } from '../../harness/rest.ts';
import { ManualTime } from './manual-time.ts';
import type { RestartingMember } from './restarting-member.ts';

export type ServiceState = Pick<HostedInstance, 'service' | 'checks' | 'maintenance' | 'check_targets'>;

/** What a member responds to a path that it does not know. */
export const unsupported: MemberResponse = {
  status: 501,
  headers: {},
  body: 'Manifest does not support this endpoint.',
};

/** The agent's real registrar, with services and results that the test sets directly. */
export class ScriptedHost {
  readonly time = new ManualTime();
  readonly services = new Map<string, ServiceState>();
  readonly tokens = new Map<string, string>();
  readonly sent: (MemberRequest & { readonly atMs: number })[] = [];
  readonly warnings: string[] = [];
  readonly registrar: Registrar;
  /** Returns or throws the outcome of a request in place of the member. */
  intercept: (request: MemberRequest) => MemberResponse | Promise<MemberResponse> | undefined = () => undefined;
  /** Returns how long a request takes to reach the member. */
  delayMsOf: (request: MemberRequest) => number = () => 0;
  readonly #member: RestartingMember;
  readonly #pending = new Set<Promise<unknown>>();

  constructor(member: RestartingMember, node: HostedInstance['node'], claim = { id: 'boot' }) {
    this.#member = member;
    const calls = new MemberCalls({ call: (request) => this.#call(request) }, this.time);
    const problems = new HostProblems({ info() {}, warn: (_: object, text: string) => void this.warnings.push(text) });
    const own = { service: null, checks: [], maintenance: null };
    this.registrar = new Registrar(calls, this.time, problems, {
      node: () => node,
      instanceOf: (key) => {
        const state = key === nodeSlot ? own : this.services.get(key);
        return state ? { node, claim, ...state } : null;
      },
      hasAddress: () => true,
      lacksOnlyResults: () => false,
      tokenFor: (key) => this.tokens.get(key),
      onChange() {},
    });
    onTestFinished(() => this.registrar.stop());
    this.registrar.start([]);
  }

  /** Sets or removes a service, and waits for the attempt to send it. */
  async set(key: string, state: ServiceState | null): Promise<void> {
    if (state) this.services.set(key, state);
    else this.services.delete(key);
    void this.registrar.update(key);
    await this.pass(0);
  }

  pass(seconds: number): Promise<void> {
    return this.time.pass(seconds * 1_000, async () => {
      await setImmediate();
      while (this.#pending.size > 0) {
        // A member paces the heartbeats of a sender by its own clock, which otherwise stands still.
        await this.#member.running?.clock.advance(1);
        await setImmediate();
      }
    });
  }

  sentTo(path: string): ScriptedHost['sent'] {
    return this.sent.filter((request) => request.path === path);
  }

  async #call(request: MemberRequest): Promise<MemberResponse> {
    this.sent.push({ ...request, atMs: this.time.monotonicMs() });
    const intercepted = this.intercept(request);
    if (intercepted) return intercepted;
    const delayMs = this.delayMsOf(request);
    if (delayMs > 0) await sleep(this.time, delayMs);
    const { method, path, token, body } = request;
    if (!this.#member.running) throw new NoMemberError('The members are down.');
    const headers: Record<string, string> = token ? { authorization: `Bearer ${token}` } : {};
    const calling = call(this.#member.running.url, method, path, body, { headers, timeoutMs: 60_000 });
    this.#pending.add(calling);
    const response = await calling.finally(() => this.#pending.delete(calling));
    const text = typeof response.body === 'string' ? response.body : JSON.stringify(response.body);
    return { status: response.status, headers: {}, body: text };
  }
}
