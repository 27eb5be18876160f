/**
 * The fields that the bodies of Consul's writes may have. The lists cover all releases of Consul, so they include fields that
 * Manifest ignores, and fields for which `definitions.ts` has a more helpful error than "unknown field".
 */

const names = (...lines: readonly string[]): readonly string[] => lines.flatMap((line) => line.split(' '));

const scope = 'Token Namespace Partition';

export const serviceFields = names(
  'ID Name Address Port Ports Tags Meta Weights Check Checks TaggedAddresses EnableTagOverride SocketPath Locality',
  'Kind Connect Proxy ProxyDestination AI',
  scope,
  // Consul only returns these fields. `import consul` sends a service as it has read it.
  'Service Datacenter PeerName ContentHash CreateIndex ModifyIndex LocallyRegisteredAsSidecar',
);

/** A check inside a service has these fields. Its id is `CheckID`: Consul refuses `ID` there. */
export const embeddedCheckFields = names(
  'CheckID Name Notes Status Interval Timeout TTL DeregisterCriticalServiceAfter OutputMaxSize',
  'SuccessBeforePassing FailuresBeforeWarning FailuresBeforeCritical',
  'HTTP Method Header Body DisableRedirects TCP TCPUseTLS GRPC GRPCUseTLS TLSServerName TLSSkipVerify',
  'Args ScriptArgs Script Shell DockerContainerID AliasService AliasNode UDP H2PING H2PingUseTLS OSService',
  'ProxyHTTP ProxyGRPC SessionName',
  // Consul ignores this field inside a service, because the check belongs to that service.
  'ServiceID',
);

export const standaloneCheckFields = [...names('ID', scope), ...embeddedCheckFields];

export const checkUpdateFields = names('Status Output');

export const weightsFields = names('Passing Warning');
export const portFields = names('Name Port Default');
export const taggedAddressFields = names('Address Port');
export const connectFields = names('Native SidecarService Proxy');
export const localityFields = names('Region Zone');

export const catalogRegistrationFields = names(
  'ID Node Address Datacenter TaggedAddresses NodeMeta SkipNodeUpdate Service Check Checks Locality PeerName',
  'WriteRequest',
  scope,
);

export const catalogRemovalFields = names('Node Address Datacenter ServiceID CheckID PeerName WriteRequest', scope);

export const catalogCheckFields = names(
  'Node CheckID Name Status Notes ServiceID Definition',
  // Consul's Go client sends a check with all the fields that a read returns.
  'Output ServiceName ServiceTags Type Interval Timeout ExposedPort PeerName CreateIndex ModifyIndex',
  scope,
);

/** The fields of a check's `Definition` in the catalog. */
export const catalogProbeFields = embeddedCheckFields.filter(
  (field) => !names('CheckID Name Notes Status ServiceID').includes(field),
);

export const sessionFields = names(
  'Name Node TTL LockDelay Behavior Checks NodeChecks ServiceChecks Namespace Partition',
);
