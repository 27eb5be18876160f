import { z } from 'zod';
import type { OpenSourceResult, SourceChangeResult } from '../../../../shared/model/sources/source-service.ts';
import {
  changeBodyWith,
  openingBody,
  sourceInstance,
  sourceRemoval,
} from '../../../../shared/model/validation/source-requests.ts';
import type { SourceRecord } from '../../../../shared/replicated/sources/sources.ts';
import { count, timestamp } from './fields.ts';
import { shapesOf, writtenByHand } from './shapes.ts';

const shape = shapesOf('sources');

const source = writtenByHand<SourceRecord>(
  'SourceRecord',
  'replicated/sources/sources.ts',
  'sources',
)('Another system that owns instances.', {
  name: z.string().describe('Name of the source.'),
  kind: z.string().describe('The kind of system that owns the instances, such as kubernetes or consul.'),
  origin: z.string().optional().describe('Identifies the owning system.'),
  holder: z
    .string()
    .optional()
    .describe('The process that holds the source. It is absent if none has renewed it within takeover_after.'),
  state: z
    .enum(['current', 'behind', 'stale'])
    .describe(
      'current: the source has a holder, and was in sync within takeover_after. behind: it is not current, but its instances still have their status. stale: its instances have become unknown.',
    ),
  instances: count.describe('Number of instances.'),
  remote: z.boolean().optional().describe('True if the source holds the copy of another region. Absent otherwise.'),
  distance: count.optional().describe('The distance of that region. nearest prefers the lowest distance.'),
  position: count.optional().describe('The last position that a holder has sent.'),
  omitted: z
    .object({ count, example: z.string() })
    .optional()
    .describe('How many instances of the origin the source lacks, and why one was refused. Absent if it lacks none.'),
  synced_at: timestamp.nullable().describe('When the source was last in sync. null before its first sync.'),
  age: z
    .number()
    .describe(
      'Seconds since the source was last in sync, or since it was created. Outages of the registry do not count.',
    ),
  takeover_after: count.describe('Seconds without a change after which a standby can take over.'),
  unknown_after: count.describe('Age in seconds at which the instances that are up become unknown.'),
  remove_after: count.describe('Age in seconds at which the source and its instances are removed.'),
});

const refusal = shape(
  'ItemRefusal',
  'An item of a change that was refused, for example because of a right or a quota.',
  {
    name: z.string().describe('Name of the service.'),
    id: z.string().describe('Id of the instance.'),
    error: z.string().describe('The error code, such as validation_error or forbidden.'),
    message: z.string().describe('The cause and the fix.'),
  },
);

/** The schemas of the source endpoints, by their names in the OpenAPI document. */
export const sourceSchemas = {
  Source: source,
  SourceOpening: openingBody,
  OpenedSource: shape('OpenSourceResult', 'The result of opening a source.', {
    lease_id: z
      .int()
      .optional()
      .describe(
        'The lease that all your changes must carry. It is absent if another process holds the source, so you are a standby.',
      ),
    source,
  }),
  SourceChange: changeBodyWith(sourceInstance, sourceRemoval),
  SourceChangeResult: shape('SourceChangeResult', 'The result of a change of a source.', {
    revision: count.describe('Revision of the registry after the change.'),
    refused: z.array(refusal).describe('The items that had no effect. All other items have taken effect.'),
  }),
  SourceDeletion: z.object({ removed: count.describe('Number of instances that were removed.') }),
  Sources: z.object({ sources: z.array(source).describe('All sources, sorted by name.') }),
} as const;

const example: SourceRecord = {
  name: 'prod-a',
  kind: 'kubernetes',
  holder: 'sync on host-1',
  state: 'current',
  instances: 240,
  synced_at: '2026-01-01T12:00:00.000Z',
  age: 2,
  takeover_after: 15,
  unknown_after: 600,
  remove_after: 86_400,
};

/** The examples of the responses in the API reference. */
export const sourceExamples = {
  OpenedSource: { lease_id: 1042, source: example } satisfies OpenSourceResult,
  SourceChangeResult: { revision: 1043, refused: [] } satisfies SourceChangeResult,
  SourceDeletion: { removed: 240 },
  Sources: { sources: [example] },
} as const;
