/** A program that was written for Consul takes a new id at each start, and never deregisters. */

import type { ServiceDefault } from '../../../src/agent/config/agent-config.ts';
import { parseService } from '../../../src/shared/consul/definitions.ts';
import { nativeId } from '../../../src/shared/model/consul/native-names.ts';
import { consulAgentAt } from '../agents/member-api.ts';
import { expectRefusal } from '../hosts.ts';
import { checkPace } from './bounds.ts';
import type { Service } from './day.ts';
import type { Fleet } from './fleet.ts';
import { serviceFileOf } from './registrations.ts';
import type { Place } from './truth.ts';
import type { Unit } from './unit.ts';

/** Returns the id under which the process with this number registers through Consul's API. The first number is 1. */
export const consulIdOf = ({ service }: Place, number: number): string => `${service.label}:${number}`;

export const nextUnchangedIdOf = (place: Place): string =>
  nativeId(place.host, consulIdOf(place, place.ids.length + 1));

/** Returns the entry of `service_defaults` with which an operator supplies what the program lacks. */
export function defaultsOf({ name, unchanged, hasOneId, minUp }: Service): ServiceDefault[] {
  if (unchanged !== 'default') return hasOneId ? [{ name, meta: {}, oneIdPerAddress: true }] : [];
  const check = { type: 'http', interval: `${checkPace.interval}s`, timeout: `${checkPace.timeout}s` } as const;
  return [{ name, meta: minUp > 0 ? { min_up: String(minUp) } : {}, check, oneIdPerAddress: hasOneId }];
}

/** Tries once to register the process with this number, at its host agent or at a member. Returns whether that has succeeded. */
export async function registerUnchanged(
  fleet: Fleet,
  { place, machine, program }: Unit,
  number: number,
): Promise<boolean> {
  const { unchanged, isHosted, port } = place.service;
  const { Checks, Meta, ...file } = serviceFileOf(place.service, program).body;
  const Check = { ...Object(Checks)[0], CheckID: undefined, HTTP: `http://${machine.address}:${port}/` };
  const body = {
    ...file,
    ID: consulIdOf(place, number),
    Meta: { ...Object(Meta), ...(unchanged === 'default' && { min_up: undefined }) },
    ...(unchanged === 'own' && { Check }),
  };
  if (isHosted) return (await machine.agent.put('service/register', body)) === 200;
  const member = fleet.members.any();
  if (!member || place.has('cut')) return false;
  const service = parseService(JSON.parse(JSON.stringify(body)), place.host, machine.address);
  const registering = consulAgentAt(member, place.host).register(service, true);
  return (await registering.then(() => true, expectRefusal)) === true;
}
