/** This file converts the records of a peer region to the instances of a remote source. The records are untrusted. */

import { errorText } from '../../shared/base/text/error-text.ts';
import { shortLine } from '../../shared/base/text/printable.ts';
import { isPresumed } from '../../shared/model/presumptions.ts';
import type { WatchedRecord } from '../../shared/model/results.ts';
import { maxChangeBytes } from '../../shared/model/sources/source-service.ts';
import { conditionOfRecord, type HealthState } from '../../shared/replicated/conditions.ts';
import { hashOf } from '../../shared/replicated/consul/node-instance-key.ts';
import { defaultWeight } from '../../shared/replicated/maintenance.ts';
import type { InstanceKey } from '../../shared/replicated/queries/catalog-queries.ts';
import type { InstanceRecord, Status } from '../../shared/replicated/records.ts';
import type { SourceInstance } from '../../shared/replicated/sources/sources.ts';
import { checkJson } from '../../shared/replicated/validation/json-values.ts';
import { instanceId, maxIdCharacters, serviceName } from '../../shared/replicated/validation/registration-schemas.ts';
import { idWithHash } from '../ids.ts';

/** A record as a watch of a peer region delivers it. `unreadable` says why the rest of its event could not be read. */
export type RegionRecord = WatchedRecord & { readonly unreadable?: string | undefined };

export interface RegionCopy {
  readonly instance: SourceInstance;
  /** The estimated memory of the copy in the sync. */
  readonly bytes: number;
}

/** A typical copy takes about this much memory in the sync. */
export const typicalCopyBytes = 3_000;

/** The maps of the sync and of its holder take this much for each copy. */
const bytesPerEntry = 1_200;
/** The sync keeps each text twice, parsed and as JSON, and a character can take two bytes. */
const bytesPerCharacter = 4;
const bytesPerValue = 64;

/** Returns the name and the id of a record's copy, or `null` if the record has no valid name and id. */
export function copyKeyOf({ name, id }: InstanceKey, source: string): InstanceKey | null {
  if (!serviceName.safeParse(name).success || !instanceId.safeParse(id).success) return null;
  const whole = `${source}-${id}`;
  return { name, id: whole.length <= maxIdCharacters ? whole : idWithHash(whole, hashOf(id)) };
}

/**
 * Returns the copy of a record, or the reason why it has none. This function checks only what could break the sync
 * or a whole change. The registry validates the rest of each put.
 */
export function copyOf(record: RegionRecord, key: InstanceKey): RegionCopy | string {
  if (record.unreadable !== undefined) return record.unreadable;
  try {
    const { version, interfaces, metadata, draining, consul } = record;
    // A record omits the default weight, but a put without a weight would get the one from Consul's fields.
    const weight = record.weight ?? (consul && defaultWeight);
    const instance = { ...key, version, interfaces, metadata, ...stateOf(record), draining, weight, consul };
    checkJson(instance);
    const json = JSON.stringify(instance);
    if (json.length > maxChangeBytes) return `The record has more than ${maxChangeBytes} bytes.`;
    const values = json.length - json.replace(/[,[{]/g, '').length;
    return { instance, bytes: bytesPerEntry + bytesPerCharacter * json.length + bytesPerValue * values };
  } catch (error) {
    return `The record is invalid: ${shortLine(errorText(error), 150)}`;
  }
}

/** A copy has no checks, so its put has the status that gives it the same traffic as its original. */
const statusOfCopy: Readonly<Record<HealthState, Status>> = {
  up: 'up',
  warning: 'up',
  presumed: 'up',
  unknown: 'unknown',
  unchecked: 'unhealthy',
  unhealthy: 'unhealthy',
};

function stateOf(record: RegionRecord): Pick<SourceInstance, 'status' | 'maintenance' | 'warning' | 'presumed'> {
  const { health, drain } = conditionOfRecord(record as InstanceRecord);
  return {
    status: statusOfCopy[health],
    ...(drain === 'maintenance' && { maintenance: true }),
    ...(health === 'warning' && { warning: true }),
    ...(isPresumed(record) && { presumed: true }),
  };
}
