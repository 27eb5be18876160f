import { z } from 'zod';
import { isLoopback } from '../base/loopback.ts';
import { endpointOf, endpointText } from '../replicated/endpoints.ts';
import { serviceFields } from './known-fields.ts';
import { respellTarget } from './probe-targets.ts';

/** Turns what a running Consul shows of an instance back into a registration. */

const text = z.string().default('');

const healthCheck = z.object({
  CheckID: z.string(),
  Name: text,
  Status: z.string(),
  Notes: text,
  Output: text,
  ServiceID: text,
  Type: text,
  /** Only releases of Consul after 1.7 show the interval and the timeout. */
  Interval: text,
  Timeout: text,
  /** The definition is empty unless the check was registered in the catalog, without an agent. */
  Definition: z.record(z.string(), z.unknown()).nullish(),
});

/** The response of `/v1/health/service/NAME`. */
export const healthEntries = z.array(
  z.object({
    Node: z.object({ Node: text, Address: z.string() }),
    Service: z.looseObject({
      ID: z.string(),
      Service: z.string(),
      Address: text,
      Kind: text,
      CreateIndex: z.number().optional(),
    }),
    Checks: z.array(healthCheck),
  }),
);

export type HealthEntry = z.infer<typeof healthEntries>[number];

export type ShownCheck = z.infer<typeof healthCheck>;

/** A check in the format of a registration request. */
export interface CopiedCheck {
  readonly CheckID: string;
  readonly Status: string;
  readonly [field: string]: unknown;
}

const defaultInterval = '10s';

/** The notes of the check from `standInFor` begin with this text, by which an import recognises a copy without a mark. */
export const standInNotes = 'The status that Consul had at the last import';

/**
 * These patterns find the target of a probe at the start of its output. They skip probes that cannot be repeated: a method other
 * than GET and HEAD would need its body, and Go has replaced the password of a URL with stars.
 */
const outputs: Readonly<Record<string, RegExp>> = {
  HTTP: /^(?:HTTP )?(?<method>GET|HEAD) "?(?!\S*:\*\*\*@)(?<target>https?:\/\/[^\s"]+)"?: /i,
  TCP: /^(?:TCP connect|dial tcp) (?<target>\S*:\d+): /,
  GRPC: /^gRPC check (?<target>\S+): success/,
};

/** Returns a check that members can probe, or `null` if Consul does not show the target. @param node the address of the check's node */
export function probeOf(check: ShownCheck, node: string): CopiedCheck | null {
  const { CheckID, Name, Notes, Status, Type, Output, Definition } = check;
  for (const [kind, output] of Object.entries(outputs)) {
    // The type must match, because the output of a TTL check is free text that could look like a probe's.
    const shown = Type.toUpperCase() === kind ? output.exec(Output)?.groups : undefined;
    const target = Definition?.[kind] || shown?.target;
    if (typeof target !== 'string') continue;
    const times = { Interval: check.Interval || defaultInterval, Timeout: check.Timeout };
    const defined = Object.entries(Definition ?? {}).filter(([, value]) => value && value !== '0s');
    const probe = { ...times, Method: shown?.method?.toUpperCase(), ...Object.fromEntries(defined) };
    return { ...probe, [kind]: aimedAt(node, target), CheckID, Name, Notes, Status };
  }
  return null;
}

/** Replaces a loopback host by the node's address. The agent probed from that node, but members probe from elsewhere. */
function aimedAt(node: string, target: string): string {
  const endpoint = endpointOf(respellTarget(target));
  if (!endpoint || !(isLoopback(endpoint.host) || ['0.0.0.0', '::'].includes(endpoint.host))) return target;
  const authority = endpointText({ host: node, port: endpoint.port });
  return target.replace(/^(https?:\/\/(?:[^/?#]*@)?)?[^/?#]*/i, (_, start = '') => start + authority);
}

/**
 * Returns one TTL check with the worst status of the checks that cannot be copied, or `null` if there are none. It takes the id
 * of one of those checks, so that the service replaces it when the service registers itself.
 */
export function standInFor(checks: readonly ShownCheck[], validSeconds: number): CopiedCheck | null {
  const own = checks.find(({ Type }) => Type === 'ttl') ?? checks[0];
  if (!own) return null;
  const areAll = (...statuses: string[]) => checks.every(({ Status }) => statuses.includes(Status));
  const Status = areAll('passing') ? 'passing' : areAll('passing', 'warning') ? 'warning' : 'critical';
  const Notes = `${standInNotes}, for ${checks.map(({ CheckID }) => CheckID).join(', ')}.`;
  return { CheckID: own.CheckID, Name: own.Name, Notes, Status, TTL: `${validSeconds}s` };
}

/** The body for `/v1/agent/service/register`. It omits unknown fields of later releases of Consul, which a member would refuse. */
export function registrationOf({ Node, Service }: HealthEntry, Checks: readonly CopiedCheck[]): object {
  const known = Object.fromEntries(Object.entries(Service).filter(([field]) => serviceFields.includes(field)));
  // The operator chooses the namespace and the partition of an import with Consul's address and token.
  const { Namespace: _namespace, Partition: _partition, ...copied } = known;
  return { ...copied, Name: Service.Service, Address: Service.Address || Node.Address, Connect: null, Checks };
}
