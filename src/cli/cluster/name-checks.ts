import { z } from 'zod';
import { printable } from '../../shared/base/text/printable.ts';
import { distinctName, nativeName } from '../../shared/model/consul/native-names.ts';
import { clashText } from '../../shared/replicated/consul/spellings.ts';
import { type ConsulApi, readBody } from '../../sync/consul/consul-api.ts';
import type { DoctorCheck } from './checks.ts';

const services = z.record(z.string(), z.unknown());
const instances = z.array(z.object({ consul_name: z.string().optional() }));

/** Returns a warning for each native name that different services share. */
export async function nameChecks(api: ConsulApi): Promise<readonly DoctorCheck[]> {
  // A gateway does not serve Consul's API, and the other checks report a member that does not respond.
  const listed = readBody(await api.attempt({ method: 'GET', path: '/v1/catalog/services?consistent' }), services);
  const spellings = new Map<string, string[]>();
  for (const spelling of new Set(Object.keys(listed ?? {}).map((name) => name.toLowerCase()))) {
    const name = nativeName(spelling);
    spellings.set(name, [...(spellings.get(name) ?? []), spelling]);
  }
  const checks: DoctorCheck[] = [];
  for (const [name, all] of spellings) {
    const sharing = all.length > 1 && all.some(distinctName) ? await spellingsListedAs(name, api) : all;
    if (sharing.length > 1)
      checks.push({ check: 'names', result: 'warning', details: printable(clashText(name, sharing)) });
  }
  return checks;
}

/** Only the registry knows which services have got a distinct name. */
async function spellingsListedAs(name: string, api: ConsulApi): Promise<readonly string[]> {
  const listed = readBody(await api.attempt({ method: 'GET', path: `/v1/services/${name}/instances` }), instances);
  return [...new Set(listed?.map(({ consul_name = name }) => consul_name))];
}
