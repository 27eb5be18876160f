import { existsSync } from 'node:fs';
import { plainAddress } from '../../shared/base/networks.ts';
import { isLocalBridge } from '../../shared/base/own-address.ts';
import type { IncomingRequest } from '../../shared/listeners/local-request.ts';
import { hasAddress } from '../config/machine.ts';
import { directInterfaceTo, systemRoutes } from './bridge-routes.ts';

type Connection = IncomingRequest['socket'];

const thisMachine = {
  hasAddress,
  routesFor: systemRoutes,
  /**
   * Podman can pass on the connections of a published port from the container's own address. Docker passes them on from
   * the container's gateway, which is neither an address of the container nor on one of its bridges.
   */
  isInContainer: () => existsSync('/run/.containerenv') || Boolean(process.env.container),
};

/** Returns a test for whether a connection comes from an address of this host, or from a container on one of its bridges. */
export function connectionsOfHost(machine = thisMachine): (connection: Connection) => boolean {
  if (machine.isInContainer()) return () => false;
  const isOfHost = ({ remoteAddress = '', localAddress }: Connection) => {
    if (remoteAddress === localAddress) return true;
    const [address, zone] = [plainAddress(remoteAddress), remoteAddress.split('%')[1]];
    // A link-local address has a zone, and another machine can have the same address on another link.
    if (zone === undefined && machine.hasAddress(address)) return true;
    const name = zone ?? directInterfaceTo(address, machine.routesFor(address));
    // The guests of libvirt are other machines.
    return isLocalBridge(name) && !name.startsWith('virbr');
  };
  const known = new WeakMap<Connection, boolean>();
  return (connection) => {
    const result = known.get(connection) ?? isOfHost(connection);
    known.set(connection, result);
    return result;
  };
}
