/**
 * A scripted agent sends the requests of a healthy host agent, but never gives up on a slow member. So a benchmark measures
 * the work of the members, and not the retries of hundreds of agents that share their cores.
 * `test/bench/scripted-agent.gate.test.ts` compares its requests with those of the real agent.
 */

import { type LeasedInstance, toConfirmation } from '../../src/agent/services/confirmations.ts';
import { agentParameter } from '../../src/agent/services/removals.ts';
import { confirmationPath } from '../../src/shared/model/nodes/confirmations.ts';
import { type HostedInstance, hostedPath } from '../../src/shared/model/nodes/hosted.ts';
import type { RestAnswer } from '../../test/harness/rest.ts';

export type Send = (method: 'GET' | 'PUT' | 'POST', path: string, body?: object) => Promise<RestAnswer>;

export class ScriptedAgent {
  readonly #send: Send;
  readonly #ofNode: HostedInstance;
  readonly #services: readonly HostedInstance[];
  readonly #leased = new Map<HostedInstance, LeasedInstance>();

  /** @param services must fit into one confirmation */
  constructor(send: Send, ofNode: HostedInstance, services: readonly HostedInstance[]) {
    this.#send = send;
    this.#ofNode = ofNode;
    this.#services = services;
  }

  async register(): Promise<void> {
    await this.#writeNode();
    for (const instance of this.#services) await this.#write(instance);
  }

  async renew(): Promise<void> {
    const instances = [...this.#leased.values()].map(({ lease }) => lease);
    await this.#require('POST', '/v1/heartbeats', { instances });
  }

  /** Does what an agent does after a restart of the cluster, beginning with the heartbeat from which it learns of that. */
  async recover(): Promise<void> {
    await this.renew();
    await this.#writeNode();
    const services = this.#services.flatMap((instance) => this.#leased.get(instance) ?? []);
    const { status, body } = await this.#send('PUT', confirmationPath, toConfirmation(this.#ofNode, services));
    // Release 0.7 and earlier respond with 501, and need each instance as a whole.
    if (status !== 200 && status !== 501) throw refusalError(body);
    for (const [position, { instance }] of services.entries())
      if (status !== 200 || !body.confirmed[position]) await this.#write(instance);
  }

  /** After each write of its node, an agent looks for services that it no longer has. */
  async #writeNode(): Promise<void> {
    await this.#write(this.#ofNode);
    await this.#require('GET', `/v1/agent/services?${agentParameter(this.#ofNode.node)}`);
  }

  async #write(instance: HostedInstance): Promise<void> {
    const { name, id, lease_id } = (await this.#require('PUT', hostedPath, instance)).body;
    this.#leased.set(instance, { lease: { name, id, lease_id }, instance });
  }

  async #require(...request: Parameters<Send>): Promise<RestAnswer> {
    const response = await this.#send(...request);
    if (response.status >= 300) throw refusalError(response.body);
    return response;
  }
}

function refusalError(body: unknown): Error {
  return new Error(`A request of an agent was refused: ${JSON.stringify(body)}`);
}
