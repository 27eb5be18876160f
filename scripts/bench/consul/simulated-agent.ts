/**
 * A simulated agent is the part of the host agent that talks to the members: its registrar, its heartbeats, and its choice
 * of members, with real connections. It has no files and no listeners, and its checks always pass.
 */

import { createHash } from 'node:crypto';
import { Agent, type ClientRequestArgs } from 'node:http';
import type { AgentLog } from '../../../src/agent/agent-log.ts';
import { Failover } from '../../../src/agent/forward/failover.ts';
import { MemberPool } from '../../../src/agent/forward/member-pool.ts';
import { ownLink } from '../../../src/agent/forward/own-link.ts';
import type { MemberLink } from '../../../src/agent/member-link.ts';
import { MemberCalls } from '../../../src/agent/services/member-calls.ts';
import { HostProblems } from '../../../src/agent/services/problems.ts';
import { Registrar } from '../../../src/agent/services/registrar.ts';
import { nodeSlot } from '../../../src/agent/services/slot.ts';
import { resendMs } from '../../../src/agent/services/write-times.ts';
import { systemFacilities as facilities } from '../../../src/client/calls/facilities.ts';
import { version } from '../../../src/shared/base/runtime/version.ts';
import type { HostedInstance } from '../../../src/shared/model/nodes/hosted.ts';
import type { HostNode } from '../../../src/shared/model/nodes/node-records.ts';
import { addressOfMachine } from '../load/connections.ts';
import { host } from './servers.ts';

export const servicesOfHost = 5;

/** The first service runs on every host, like an exporter. The other instances are spread over this many services. */
const otherServices = 200;

/**
 * Members treat each address as one client, but an agent has no option for the address that it sends from. So a simulated
 * agent has its own address in the members' URLs, and this function makes that address the source of the connection.
 * @returns a function that undoes the change
 */
export function sendFromOwnAddresses(): () => void {
  const { createConnection } = Agent.prototype;
  Agent.prototype.createConnection = function (options: ClientRequestArgs, callback) {
    return createConnection.call(this, { ...options, host, localAddress: options.host ?? undefined }, callback);
  };
  return () => Object.assign(Agent.prototype, { createConnection });
}

export interface Observer {
  readonly log: AgentLog;
  /** @param ms is the response time, or `null` if the request has failed */
  onRequest(path: string, ms: number | null): void;
}

export class SimulatedAgent {
  readonly #instances: ReadonlyMap<string, HostedInstance>;
  readonly #pool: MemberPool;
  readonly #failover: Failover;
  readonly #registrar: Registrar;

  constructor(
    number: number,
    memberPorts: readonly number[],
    { log, onRequest }: Observer,
    services = servicesOf(number),
  ) {
    const urls = memberPorts.map((port) => `http://${addressOfMachine(number)}:${port}`);
    const noToken = () => undefined;
    const node = nodeOf(number);
    this.#instances = instancesOf(services, node);
    this.#pool = new MemberPool({ urls, token: noToken, facilities, log });
    this.#failover = new Failover(this.#pool, facilities);
    const link = ownLink(this.#failover, noToken);
    const call: MemberLink['call'] = (request) => {
      const [sentMs, response] = [performance.now(), link.call(request)];
      response.then(
        ({ status }) => onRequest(request.path, status < 300 ? performance.now() - sentMs : null),
        () => onRequest(request.path, null),
      );
      return response;
    };
    this.#registrar = new Registrar(new MemberCalls({ call }, facilities), facilities, new HostProblems(log), {
      node: () => node,
      instanceOf: (key) => this.#instances.get(key) ?? null,
      hasAddress: () => true,
      lacksOnlyResults: () => false,
      tokenFor: noToken,
      onChange: () => {},
    });
  }

  /** Resolves after the first attempt to write each instance. */
  async start(): Promise<void> {
    this.#registrar.start([]);
    await Promise.all(
      [...this.#instances.keys()].flatMap((key) => (key === nodeSlot ? [] : this.#registrar.update(key))),
    );
  }

  get isRegistered(): boolean {
    return this.#registrar.saved.filter(({ target }) => target).length === this.#instances.size;
  }

  /** An agent repeats each write after minutes. This spreads the repetitions evenly from now on, as in an old fleet. */
  spreadRepetitions(signal: AbortSignal): void {
    for (const key of this.#instances.keys()) {
      setTimeout(() => signal.aborted || this.#registrar.update(key), Math.random() * resendMs).unref();
    }
  }

  stop(): void {
    this.#registrar.stop();
    this.#failover.close();
    this.#pool.close();
  }
}

export function nodeOf(number: number): HostNode {
  return {
    name: `host-${number}`,
    address: addressOfMachine(number),
    meta: { rack: `r${number % 50}` },
    version,
  };
}

function servicesOf(number: number): string[] {
  return Array.from({ length: servicesOfHost }, (_, i) =>
    i === 0 ? 'exporter' : `service-${(number * (servicesOfHost - 1) + i) % otherServices}`,
  );
}

const httpCheck = { kind: 'http', interval: 10, timeout: 10, status: 'passing' } as const;

/** Returns the node's own instance, followed by an instance of each service. */
export function instancesOf(services: readonly string[], node: HostNode): Map<string, HostedInstance> {
  const common = { node, claim: { id: createHash('sha256').update(node.name).digest('hex').slice(0, 32) } };
  const instances = new Map<string, HostedInstance>([
    [nodeSlot, { ...common, service: null, refused: [], checks: [], maintenance: null }],
  ]);
  for (const [i, name] of services.entries()) {
    const service = { ID: name, Name: name, Port: 9_000 + i, Tags: ['production'] };
    const output = `HTTP GET http://localhost:${service.Port}/health: 200 OK Output: ok`;
    const check = { id: `service:${name}`, name: `Service '${name}' check`, notes: '', output, of_node: false };
    instances.set(name, { ...common, service, checks: [{ ...check, ...httpCheck }], maintenance: null });
  }
  return instances;
}
