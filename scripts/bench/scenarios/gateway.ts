import { call } from '../../../test/harness/rest.ts';
import { type Case, compare, withFurtherRatios } from '../compare.ts';
import { contendersOf } from '../contenders.ts';
import { startFleets } from '../fleets.ts';
import type { RestRequest } from '../load/load.ts';
import { fillText } from '../load/template.ts';
import { records, servicesCount } from '../records.ts';
import type { Scenario } from '../scenario.ts';
import type { System } from '../systems/system.ts';
import * as workloads from '../workloads.ts';

const inFlight = 256;
const largeServices = 10;
const instancesOfLarge = 100;

const getLarge: RestRequest = { kind: 'rest', method: 'GET', path: '/v1/services/large-#', body: null };

async function registerLarge({ restTargets: [target] }: System): Promise<void> {
  for (let service = 0; service < largeServices; service++) {
    const register = async (_: unknown, instance: number): Promise<void> => {
      const record = JSON.parse(fillText(JSON.stringify(records[service]), instance));
      const body = { ...record, name: `large-${service}`, id: `large-${service}-${instance}` };
      const { status } = await call(`http://${target}`, 'POST', '/v1/services', body);
      if (status !== 201) throw new Error(`A registration got the status ${status}.`);
    };
    await Promise.all(Array.from({ length: instancesOfLarge }, register));
  }
}

export const gatewayScenario: Scenario = {
  name: 'gateway',
  title: 'Lookups through a gateway',
  async run(stage) {
    const { manifests } = await startFleets(stage, servicesCount, [{}, { hasGateway: true }], []);
    for (const system of manifests) {
      await stage.onlyRuns(system);
      await registerLarge(system);
    }
    const caseOf = async (name: string, request: RestRequest, services: number): Promise<Case> => {
      const contenders = await contendersOf(stage, manifests, services, { operation: 'REST', request });
      return { name, inFlight, via: 'follower', contenders, reference: contenders[0] };
    };
    const cases = [
      await caseOf('1 instance', workloads.getRest('linearizable'), servicesCount),
      await caseOf(`${instancesOfLarge} instances`, getLarge, largeServices),
    ];
    const rows = await compare(stage, cases);
    return {
      method: `${inFlight} linearizable lookups are in flight, either at a follower or at a gateway in front of the cluster. The load reads 1,000 services with one instance in turn, and then ${largeServices} services with ${instancesOfLarge} instances. No instance sends heartbeats meanwhile. The ratio compares the gateway with the follower. The CPU time includes the gateway and all members.`,
      columns: withFurtherRatios(rows),
      rows,
    };
  },
};
