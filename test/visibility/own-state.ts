/** Makes the requests that a host agent serves from its own state. */

import { readEndpoints } from '../../src/agent/services/endpoints.ts';
import type { Host } from '../../src/agent/services/host.ts';
import { systemFacilities } from '../../src/client/calls/facilities.ts';
import type { SimulatedRandom } from '../simulation/random.ts';
import type { Answer, HttpRequest } from './channels.ts';
import { type History, type Life, type Step, serviceOf } from './history.ts';

/** No viewer has the token of this node, which would read all of its services. */
export const ownNode = 'host-own';

const put = (path: string, body?: object): HttpRequest => ({ method: 'PUT', path: `/v1/agent/${path}`, body });

const checkOf = ({ id }: Life) => ({ CheckID: `alive-${id}`, Name: 'alive', TTL: '1h' });

/** Registers some services, and changes the state of each. */
export function hostSteps(history: History, random: SimulatedRandom): Step[] {
  return history.addOwn().flatMap((life) => {
    const change = random.pick([
      put(`check/${random.pick(['pass', 'warn', 'fail'])}/alive-${life.id}?note=${life.tag}`),
      put(`service/maintenance/${life.id}?enable=true&reason=${life.tag}`),
      put('check/register', { ...checkOf(life), CheckID: `second-${life.id}`, ServiceID: life.id, Notes: life.tag }),
    ]);
    const registration = put('service/register', { ...serviceOf(life), Check: checkOf(life) });
    return [registration, change].map((request) => ({ life, request }));
  });
}

/** Returns a request for each entry in the agent's table of reads, and for each service that it can name. */
export function readsOfHost(lives: readonly Life[], random: SimulatedRandom): HttpRequest[] {
  const paths = readEndpoints({} as Host, systemFacilities).flatMap(({ path, rest }) =>
    rest ? lives.map(({ name, id }) => `${path}/${rest.includes('name') ? name : id}`) : path,
  );
  const { colour } = random.pick(lives);
  const filtered = [`services?filter="${colour}" in Tags`, `checks?filter="${colour}" in ServiceTags`].map(encodeURI);
  return [...new Set([...paths, ...filtered, 'metrics'])].map((path) => ({ method: 'GET', path: `/v1/agent/${path}` }));
}

/** Returns the writes that change a service, or that claim its ids for the service that the viewer may write. */
export function claimsOn(life: Life): HttpRequest[] {
  const own = { Name: 'web', Port: 80, Meta: { environment: 'staging' } };
  // A registration may take its id from a preview of the same service, which is the only change of a hidden instance.
  const yields = life.name === own.Name && life.environment?.includes('-on-');
  return [
    ...(yields ? [] : [put('service/register', { ...own, ID: life.id })]),
    put('service/register', { ...own, ID: 'other', Check: checkOf(life) }),
    put('check/register', checkOf(life)),
    put('check/register', { ...checkOf(life), CheckID: 'other', ServiceID: life.id }),
    put(`check/fail/alive-${life.id}`),
    put(`check/deregister/alive-${life.id}`),
    put(`service/maintenance/${life.id}?enable=true`),
    put(`service/deregister/${life.id}`),
  ];
}

/** Keeps what two agents with the same services have in common. Their ports and their memory differ. */
export function withoutProcess({ status, body }: Answer): unknown {
  const gauges = body?.Gauges?.filter(({ Name }: { Name: string }) => Name.startsWith('manifest.'));
  return { status, body: gauges ?? (body?.Member ? body.Meta : body) };
}
