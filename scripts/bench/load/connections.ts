/** Connections of all targets together; with more in flight, several share one, as calls of one client program do. */
const maxConnections = 24;

/** gRPC connections for one target of `targets`, with `inFlight` requests of its own. */
export function connectionsFor(inFlight: number, targets: number): number {
  return Math.max(1, Math.min(inFlight, Math.floor(maxConnections / targets)));
}

/** Returns the loopback address that stands for a machine of a fleet. Members treat each address as one client. */
export function addressOfMachine(machine: number): string {
  return `127.1.${Math.floor(machine / 250)}.${1 + (machine % 250)}`;
}
