import { completeLimits } from '../../src/server/api/api-options.ts';
import { maxNames } from '../../src/server/api/xds/stream.ts';
import { maxFilterComparisons } from '../../src/shared/consul/filter.ts';
import { maxFilterBytes } from '../../src/shared/listeners/request-head.ts';
import { maxMissing } from '../../src/shared/model/dependencies.ts';
import { defaultMaxKeys, greatestMaxKeys } from '../../src/shared/model/keys/key-service.ts';
import { maxLimit, maxServices } from '../../src/shared/model/queries/query-parameters.ts';
import { maxMetadataConditions, maxTags, maxWaitMs } from '../../src/shared/model/queries/query-schemas.ts';
import { maxChangeBytes } from '../../src/shared/model/sources/source-service.ts';
import { maxIndexedValues } from '../../src/shared/model/validation/instance-requests.ts';
import { maxSourceNameCharacters } from '../../src/shared/model/validation/source-requests.ts';
import { maxReasonCharacters } from '../../src/shared/replicated/causes/reasons.ts';
import { maxEnvironmentCharacters } from '../../src/shared/replicated/environment-names.ts';
import { maxFurtherEnvironments } from '../../src/shared/replicated/environment-refusals.ts';
import { maxKeyBytes, maxOperationsPerTransaction, maxValueBytes } from '../../src/shared/replicated/keys/keys.ts';
import { maxSessions } from '../../src/shared/replicated/keys/sessions.ts';
import { claimTtl, maxClaims, maxClaimsPerLock, maxOwnerCharacters } from '../../src/shared/replicated/locks/locks.ts';
import { maxWeight } from '../../src/shared/replicated/maintenance.ts';
import { maxItemsPerChange, maxSources } from '../../src/shared/replicated/sources/sources.ts';
import {
  maxDescriptionCharacters,
  maxIdCharacters,
  maxNameCharacters,
} from '../../src/shared/replicated/validation/registration-schemas.ts';
import { maxRecordBytes } from '../../src/shared/replicated/validation/validation.ts';
import { clusterJournalLimits } from '../../src/state/registry/journal/cluster-journal.ts';
import { defaultRegistryLimits, maxDepartures, maxDrainedTombstones } from '../../src/state/registry/memories.ts';
import { markdownTable } from './markdown.ts';

const count = (value: number): string => value.toLocaleString('en-US');
const size = (bytes: number): string => (bytes < 2 ** 20 ? `${bytes / 2 ** 10} KiB` : `${bytes / 2 ** 20} MiB`);
const time = (ms: number): string => (ms <= 60_000 ? `${ms / 1_000} s` : `${ms / 60_000} min`);

/** The limits that are the same on every machine. */
export function limitsTable(): string {
  const api = completeLimits();
  const { requestMemoryMs, requestMemoryMax, tombstoneMs, tombstoneMax } = defaultRegistryLimits;
  return markdownTable([
    ['what', 'limit'],
    ['a registration as JSON', size(maxRecordBytes)],
    ['name of a service', `${maxNameCharacters} characters: lowercase letters, digits, hyphens`],
    ['id of an instance', `${maxIdCharacters} characters: letters, digits, hyphens`],
    [
      'further environments of a service',
      `${maxFurtherEnvironments}, with names of at most ${maxEnvironmentCharacters} characters`,
    ],
    ['description', `${maxDescriptionCharacters} characters`],
    ['interfaces, tags and dependencies of an instance', `${maxIndexedValues} each`],
    ['weight', `1 to ${count(maxWeight)}`],
    ['reason of a deregistration or a drain', `${maxReasonCharacters} characters`],
    ["a key of Consul's API", `${size(maxKeyBytes)} for its name, ${size(maxValueBytes)} for its value`],
    ['a transaction of keys', `${maxOperationsPerTransaction} operations, ${size(maxValueBytes)} for all values`],
    ['keys in the cluster', `${count(defaultMaxKeys)}, or up to ${count(greatestMaxKeys)} with \`max-keys\``],
    ['sessions in the cluster', `${count(maxSessions)}, and the reserves for elections`],
    ['name of a lock', 'the same as for a service'],
    [
      'a claim on a lock',
      `a ttl of ${claimTtl.min} to ${count(claimTtl.max)} s, an owner of ${maxOwnerCharacters} characters`,
    ],
    ['claims', `${count(maxClaimsPerLock)} on one lock, ${count(maxClaims)} in the cluster`],
    ['name of a source', `${maxSourceNameCharacters} characters`],
    ['sources in the cluster', `${count(maxSources)}, each with at most half of the quotas for instances`],
    ['a change of a source', `${count(maxItemsPerChange)} puts and removals, ${size(maxChangeBytes)}`],
    ['request body', size(api.bodyBytes)],
    ['a batch of heartbeats', `${count(api.heartbeatsPerRequest)} entries, ${size(api.heartbeatsBodyBytes)}`],
    ['time to send a request', time(api.receiveTimeoutMs)],
    ['a filter', `${maxServices} services, ${maxTags} tags, ${maxMetadataConditions} metadata keys`],
    ["a filter of Consul's API", `${count(maxFilterComparisons)} comparisons, ${size(maxFilterBytes)} in the URL`],
    ['a page of instances or locks', count(maxLimit)],
    ['a long poll', time(maxWaitMs)],
    ['names on one xDS stream', count(maxNames)],
    ['missing services in the dependency graph', count(maxMissing)],
    ['an idempotency key is remembered for', `${time(requestMemoryMs)}, or ${count(requestMemoryMax)} writes`],
    ['a removed instance is remembered for', `${time(tombstoneMs)}, or ${count(tombstoneMax)} removals`],
    ['removed instances that keep the drain of a restart', `the latest ${count(maxDrainedTombstones)}`],
    ['removed instances for which the drain of their node can wait', `the latest ${count(maxDepartures)}`],
    [
      'an event of the registry itself is kept for',
      `${clusterJournalLimits.maxAgeMs / 86_400_000} days, or ${clusterJournalLimits.entriesPerType} events of its type`,
    ],
  ]);
}
