/** This file turns the ports of an exported Service into interfaces, and chooses the main interface. It does no I/O. */

import { endpointsOf, endpointText, mainInterfaceKey } from '../../shared/replicated/endpoints.ts';
import { compareText, protocolOf } from './names.ts';
import { keyOf, labels, type Port, type Service } from './objects.ts';

/** Returns the port that the Service's label names, by its name or by its number. */
function labelledPort({ metadata, spec }: Service): Port | undefined {
  const label = metadata.labels?.[labels.port];
  return label ? spec.ports?.find(({ name, port }) => name === label || String(port) === label) : undefined;
}

/** Returns why the label that chooses the main port has no effect, or `null`. */
export function portLabelProblem(service: Service): string | null {
  const label = service.metadata.labels?.[labels.port];
  if (label === undefined || labelledPort(service)) return null;
  const ports = (service.spec.ports ?? []).map(({ name, port }) => name || port).join(', ');
  return (
    `the Service ${keyOf(service)} has no port "${label}", so its label ${labels.port} is ignored. ` +
    `Set the label to one of its ports: ${ports}.`
  );
}

/**
 * One port becomes `REST` and one `gRPC`, and each other port becomes an interface with the port's name.
 * @param ports the ports of one target. An EndpointSlice need not list them in the order of the Service
 * @returns the interfaces, and the type of the main port's interface
 */
export function interfacesOf(
  service: Service,
  host: string,
  ports: readonly Port[],
): { interfaces: Record<string, string>; main: string | undefined } {
  const labelled = labelledPort(service);
  const names = (service.spec.ports ?? []).map(({ name = '' }) => name);
  const isOther = ({ name = '' }: Port) => Number(!labelled || (labelled.name ?? '') !== name);
  const isMetrics = ({ name = '' }: Port) => Number(name.split('-').includes('metrics'));
  const position = ({ name = '' }: Port) => (names.includes(name) ? names.indexOf(name) : names.length);
  const byImportance = ports
    .filter(({ port }) => port)
    .sort(
      (a, b) =>
        isOther(a) - isOther(b) ||
        isMetrics(a) - isMetrics(b) ||
        position(a) - position(b) ||
        compareText(a.name ?? '', b.name ?? ''),
    );
  // A plain name such as `http` is preferred to `http-admin`, wherever the Service lists it.
  const plainness = ({ name = '' }: Port) => 2 * Number(name.includes('-')) + Number(!protocolOf({ name }));
  const interfaces = new Map<string, string>();
  let main: string | undefined;
  // `http` becomes `REST` before `https` does, because a certificate rarely names the address of a pod.
  const isHttps = ({ name }: Port) => Number(name === 'https');
  const byClaim = byImportance.toSorted(
    (a, b) => isOther(a) - isOther(b) || plainness(a) - plainness(b) || isHttps(a) - isHttps(b),
  );
  for (const each of byClaim) {
    const { name, port = 0, protocol = 'TCP' } = each;
    const known = protocolOf(each);
    const type = known && !interfaces.has(known.type) ? known.type : name || protocol;
    interfaces.set(type, `${known?.prefix ?? `${protocol.toLowerCase()}://`}${endpointText({ host, port })}`);
    if (each === byImportance[0]) main = type;
  }
  return { interfaces: Object.fromEntries(interfaces), main };
}

/** Returns the metadata that names the main interface. It is empty if the registry chooses that interface by itself. */
export function mainInterfaceMetadata(
  interfaces: Readonly<Record<string, string>>,
  main: string | undefined,
): Record<string, string> {
  // The registry stores the interfaces in the order of their types.
  const stored = Object.fromEntries(Object.entries(interfaces).sort(([a], [b]) => compareText(a, b)));
  return main === undefined || endpointsOf(stored)[0]?.type === main ? {} : { [mainInterfaceKey]: main };
}
