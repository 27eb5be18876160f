/** Builds the commands for sources, with defaults for everything that a test does not name. */

import { sourcePutOf } from '../../../../src/shared/model/sources/instance-puts.ts';
import type {
  ChangeSourceCommand,
  OpenSourceCommand,
  SourcePut,
} from '../../../../src/shared/replicated/sources/source-commands.ts';
import { defaultSourceTimes, type SourceInstance } from '../../../../src/shared/replicated/sources/sources.ts';

export function opening(name: string, changes: Partial<OpenSourceCommand> = {}): OpenSourceCommand {
  const holder = { holder: 'sync-1', holderId: 'first' };
  return {
    type: 'open-source',
    name,
    kind: 'kubernetes',
    origin: 'ca-1',
    ...holder,
    times: defaultSourceTimes,
    ...changes,
  };
}

export function changing(
  name: string,
  leaseId: number,
  changes: Partial<ChangeSourceCommand> = {},
): ChangeSourceCommand {
  const quota = { instances: 10_000, bytes: 100_000_000 };
  return {
    type: 'change-source',
    name,
    leaseId,
    puts: [],
    removals: [],
    inSync: false,
    close: false,
    quota,
    ...changes,
  };
}

/** Returns a put for the instance `SOURCE-SUFFIX`, by default of the service `billing`. */
export function putOf(source: string, suffix: string, instance: Partial<SourceInstance> = {}): SourcePut {
  const { name = 'billing', version = '1.0.0', interfaces = { REST: 'http://10.0.0.1:80' }, metadata = {} } = instance;
  const ttl = { heartbeat_interval: 1, unhealthy_after: 2, remove_after: 3 };
  return sourcePutOf(source, { name, id: `${source}-${suffix}`, version, interfaces, metadata, ttl }, instance);
}
