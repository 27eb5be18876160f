import { levelFor } from '../../../shared/replicated/feature-levels.ts';
import type { InstanceKey } from '../../../shared/replicated/queries/catalog-queries.ts';
import type { Status } from '../../../shared/replicated/records.ts';
import {
  countItemsOfCommand,
  type OpenSourceCommand,
  type SourceCommand,
} from '../../../shared/replicated/sources/source-commands.ts';
import { checkSourcePut } from '../../../shared/replicated/sources/source-puts.ts';
import { maxItemsPerChange, type Omissions } from '../../../shared/replicated/sources/sources.ts';
import { registrationFromJson, registrationToJson } from '../../../shared/replicated/stored/logged-registration.ts';
import { serviceName } from '../../../shared/replicated/validation/registration-schemas.ts';
import type { Table } from '../command-codecs.ts';
import { checkOpening, checkProgress } from './stored-source.ts';

interface WireBoundary {
  readonly within: { readonly environments: readonly string[] } | null;
}

/** The protobuf bodies of the commands for sources. */
export interface WireSourceBodies {
  readonly openSource?: WireBoundary &
    Omit<OpenSourceCommand, 'type' | 'times' | 'environments'> & {
      readonly takeoverAfter: number;
      readonly unknownAfter: number;
      readonly removeAfter: number;
    };
  readonly changeSource?: WireBoundary & {
    readonly name: string;
    readonly leaseId: number;
    readonly puts: readonly { readonly registrationJson: Buffer; readonly status: Status }[];
    readonly removals: readonly InstanceKey[];
    readonly doubts: readonly InstanceKey[];
    readonly position: { readonly value: number } | null;
    readonly omitted: Omissions | null;
    readonly inSync: boolean;
    readonly close: boolean;
    readonly maxInstances: number;
    readonly maxBytes: number;
  };
  readonly deleteSource?: WireBoundary & { readonly name: string };
}

const boundaryToWire = (environments?: readonly string[]): WireBoundary => ({
  within: environments ? { environments } : null,
});

const boundaryFromWire = ({ within }: WireBoundary) => within && { environments: within.environments };

const keyOf = ({ name, id }: InstanceKey): InstanceKey => ({ name, id });

/** The codecs of the command table for sources. */
export const sourceCodecs: Pick<Table, SourceCommand['type']> = {
  'open-source': {
    field: 'openSource',
    level: levelFor.sources,
    toWire: ({ name, kind, origin, holder, holderId, times, distance = 0, environments }) => ({
      ...boundaryToWire(environments),
      ...{ name, kind, origin, holder, holderId, distance },
      takeoverAfter: times.takeover_after,
      unknownAfter: times.unknown_after,
      removeAfter: times.remove_after,
    }),
    fromWire: ({
      name,
      kind,
      origin,
      holder,
      holderId,
      takeoverAfter,
      unknownAfter,
      removeAfter,
      distance,
      within,
    }) => ({
      type: 'open-source',
      ...boundaryFromWire({ within }),
      ...{ name, kind, origin, holder, holderId },
      times: { takeover_after: takeoverAfter, unknown_after: unknownAfter, remove_after: removeAfter },
      ...(distance ? { distance } : {}),
    }),
    check: checkOpening,
  },
  'change-source': {
    field: 'changeSource',
    level: levelFor.sources,
    levelOfContent: ({ puts }) =>
      puts.some(({ registration }) => registration.reported?.presumed)
        ? levelFor.reportedPresumptions
        : levelFor.sources,
    toWire: ({
      name,
      leaseId,
      puts,
      removals,
      doubts = [],
      position,
      omitted,
      inSync,
      close,
      quota,
      environments,
    }) => ({
      ...{ name, leaseId, inSync, close },
      puts: puts.map(({ registration, status }) => ({
        registrationJson: Buffer.from(registrationToJson(registration)),
        status,
      })),
      removals: removals.map(keyOf),
      doubts: doubts.map(keyOf),
      position: position === undefined ? null : { value: position },
      omitted: omitted ?? null,
      maxInstances: Math.floor(Math.min(quota.instances, Number.MAX_SAFE_INTEGER)),
      maxBytes: Math.floor(Math.min(quota.bytes, Number.MAX_SAFE_INTEGER)),
      ...boundaryToWire(environments),
    }),
    fromWire: (body) => ({
      type: 'change-source',
      name: body.name,
      leaseId: body.leaseId,
      puts: body.puts.map(({ registrationJson, status }) => ({
        registration: registrationFromJson(registrationJson.toString()),
        status,
      })),
      removals: body.removals.map(keyOf),
      ...(body.doubts.length > 0 && { doubts: body.doubts.map(keyOf) }),
      ...(body.position && { position: body.position.value }),
      ...(body.omitted && { omitted: { count: body.omitted.count, example: body.omitted.example } }),
      inSync: body.inSync,
      close: body.close,
      quota: { instances: body.maxInstances, bytes: body.maxBytes },
      ...boundaryFromWire(body),
    }),
    check(command) {
      const { name, puts, position, omitted } = command;
      serviceName.parse(name);
      checkProgress({ position, omitted });
      if (countItemsOfCommand(command) > maxItemsPerChange)
        throw new Error(`It has more than ${maxItemsPerChange} puts and removals, including doubts.`);
      for (const put of puts) checkSourcePut(name, put);
    },
  },
  'delete-source': {
    field: 'deleteSource',
    level: levelFor.sources,
    toWire: ({ name, environments }) => ({ name, ...boundaryToWire(environments) }),
    fromWire: (body, { actor }) => ({
      type: 'delete-source',
      name: body.name,
      ...boundaryFromWire(body),
      ...(actor && { actor }),
    }),
    check: ({ name }) => serviceName.parse(name),
  },
};
