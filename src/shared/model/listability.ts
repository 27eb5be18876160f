import { endpointsOf } from '../replicated/endpoints.ts';
import type { Registration } from '../replicated/records.ts';
import type { TrafficInterface } from './traffic.ts';
import { xdsEndpointOf } from './xds/endpoint.ts';

type Addressed = Pick<Registration, 'interfaces' | 'compat'>;

const always = () => true;
const hasPort = ({ compat, interfaces }: Addressed) => compat !== undefined || endpointsOf(interfaces).length > 0;

/**
 * Whether an interface can return an instance at all, whatever its state is. A service without any such instance, for
 * example a command, is not missing at that interface.
 */
export const canList: Readonly<Record<TrafficInterface, (instance: Addressed) => boolean>> = {
  clients: always,
  dns: hasPort,
  xds: ({ interfaces }) => xdsEndpointOf(interfaces) !== null,
  consul: hasPort,
  prometheus: hasPort,
  mcp: always,
};
