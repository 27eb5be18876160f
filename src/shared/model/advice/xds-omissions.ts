/** The findings for a name whose endpoints do not reach an xDS client although its service is up. */

import type { Finding } from './findings.ts';

type Ids = readonly string[];

export interface XdsOmission {
  readonly finding: Finding;
  /** The token that is the cause. Only the log names it, because every reader sees findings, and only admins may list tokens. */
  readonly tokenName?: string;
}

/** A status lists this many names, and counts the others. */
export const maxShownOmissions = 10;

/** The facts come from clients. They are quoted and escaped, so that they cannot pass for the registry's advice. */
const quoted = (text: string): string => JSON.stringify(text);

const lead = (name: string): string =>
  `xDS clients get no endpoints for ${quoted(name)}, although the service has instances that are up`;

/** No message names a member, so that the findings of several members about one name can be merged. */
export const omissionSentences = {
  'xds-no-interface': (_: Ids, name: string, type: string, otherName: string | undefined): string =>
    `${lead(name)}: they have no interface ${quoted(type)}. Register that interface` +
    (otherName === undefined ? '.' : `, or give Envoy the service_name ${quoted(otherName)}.`),
  'xds-host-name': (_: Ids, name: string, type: string): string =>
    `${lead(name)}: their interface ${quoted(type)} has a host name. Register IP addresses: see "Instances that xDS omits" in docs/xds.md.`,
  'xds-no-port': (_: Ids, name: string, type: string): string =>
    `${lead(name)}: their interface ${quoted(type)} is no address with a port. Register an IP address and a port: see "Instances that xDS omits" in docs/xds.md.`,
  'xds-service-hidden': (_: Ids, name: string): string =>
    `${lead(name)}: the client's token may not read that service. Add the service to the --read-services of the token, which the member's log names.`,
  'xds-environment-hidden': (_: Ids, name: string): string =>
    `${lead(name)}: the client's token may not read the environment in that name. Correct the name, or add the environment to the --environment of the token, which the member's log names.`,
  'xds-endpoints-rejected': (_: Ids, name: string, reason: string): string =>
    `xDS clients reject the endpoints for ${quoted(name)}, and so have outdated endpoints or none; their reason is ${quoted(reason)}. If this is Envoy's local cluster, remove local_cluster_name or let it name a static cluster: see "Rare cases" in docs/xds.md. Otherwise correct what the reason names.`,
  'xds-more-omissions': (): string =>
    `xDS clients get no endpoints for more than these ${maxShownOmissions} names. The others are in the logs of the members, and appear here when these are fixed.`,
};

export function isXdsOmission({ code }: Finding): boolean {
  return Object.hasOwn(omissionSentences, code);
}
