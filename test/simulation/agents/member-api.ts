import { ConsulAgent } from '../../../src/api/consul-agent.ts';
import { statusOf } from '../../../src/api/error-table.ts';
import type { Permissions, Services } from '../../../src/api/operation-context.ts';
import { RegistryError } from '../../../src/model/errors.ts';
import { hostedPath } from '../../../src/model/nodes/hosted.ts';
import { parseHostedInstance } from '../../../src/model/nodes/hosted-request.ts';
import type { Member } from '../../../src/node/member.ts';

export interface ApiResponse {
  readonly status: number;
  readonly json: unknown;
}

/** The simulated cluster needs no tokens. */
const anybody: Pick<Permissions, 'refusalToChange' | 'optionsFor'> = {
  refusalToChange: () => null,
  optionsFor: (_service, options) => options,
};

/** Serves the requests that keep a host registered with the production code of a member, but without HTTP. */
export async function serve({ registry, cluster }: Member, target: string, body: unknown): Promise<ApiResponse> {
  try {
    if (target === '/readyz') {
      const json = await cluster.health();
      return { status: json.status === 'healthy' ? 200 : 503, json };
    }
    if (target === '/v1/heartbeats')
      return { status: 200, json: await registry.heartbeats(Object(body).instances, {}) };
    if (target !== hostedPath) throw new RegistryError('not_found', 'The simulated member has no such path.');
    const hosted = parseHostedInstance(body);
    const services = { registry } as unknown as Services;
    const agent = new ConsulAgent(services, registry.compat, hosted.node.name, {}, anybody as Permissions);
    return { status: 200, json: await agent.host(hosted) };
  } catch (error) {
    if (!(error instanceof RegistryError)) throw error;
    return { status: statusOf(error).http, json: { error: error.code, message: error.message } };
  }
}
