/** The schema of a page of the history. */

import { z } from 'zod';
import { querySchemas } from '../../../../../shared/model/queries/query-schemas.ts';
import { causeSchemas } from '../cause-schemas.ts';
import { count, timestamp } from '../fields.ts';
import { shapesOf, typedAs } from '../shapes.ts';
import { instance, watched } from './instances.ts';

const shape = shapesOf('history');

const change = shape(
  'PastChange',
  'An entry of the history: one change, or a group of equal changes of the same service.',
  {
    type: typedAs(querySchemas.type.element, 'ChangeType', 'replicated/records.ts'),
    revision: count,
    at: timestamp.describe('When the leader received the change.'),
    actor: z
      .string()
      .nullable()
      .describe(
        'Who asked for the change: the address of the client, "TOKEN (ADDRESS)" or "member NAME". null for changes of the status, for expiry, and if different clients asked for the changes of a group.',
      ),
    reason: z
      .string()
      .optional()
      .describe(
        'Why the change happened, as its requester said or as the registry observed. Absent if nothing says why.',
      ),
    record: watched.describe('The instance after the change.'),
    before: typedAs(instance.partial(), 'EarlierFields', 'model/history.ts')
      .nullable()
      .describe('Earlier values of the fields in record.changed. null for a new instance.'),
    count: count.describe(
      'Number of changes that were combined into this one. The other fields are those of the latest.',
    ),
    instances: count.describe('Number of different instances that changed.'),
    service_instances: count
      .nullable()
      .describe('Number of instances that the service had after the latest of the combined changes. null if unknown.'),
    first_revision: count.describe('Revision of the earliest of the combined changes.'),
    first_at: timestamp.describe('Time of the earliest of the combined changes.'),
  },
);

const interval = shape('ChangesInInterval', 'The changes in one time interval, for a chart of changes over time.', {
  at: timestamp.describe('When the interval begins.'),
  changes: count,
  failures: count.describe(
    'Number of changes in which an instance became unhealthy, expired or crashed. The removal of an unhealthy instance does not count again.',
  ),
});

export const history = shape('HistoryPage', 'One page of past changes, with the latest first.', {
  cluster_events: z
    .array(causeSchemas.ClusterEvent)
    .optional()
    .describe(
      'The events of the registry itself in the time span of this page, latest first. Only with cluster_events=true.',
    ),
  changes: z.array(change),
  total: count.describe(
    'Number of matching changes after begins_after. Changes that were combined into a group count separately.',
  ),
  failures: count.describe(
    'Number of instances in the counted changes that became unhealthy, expired or crashed. The removal of an unhealthy instance does not count again.',
  ),
  begins_after: count.describe(
    'total, failures and intervals count the changes after this revision. Older ones are on the last pages.',
  ),
  begins_at: timestamp.describe('Time of the revision begins_after.'),
  next: count
    .nullable()
    .describe(
      'To get the next page, send this value as the parameter before. null on the last page. A page can be empty although there is a next one.',
    ),
  searched_back_to: timestamp.describe(
    'All matching changes that the member has after this time are on this page or an earlier one.',
  ),
  intervals: z
    .array(interval)
    .describe(
      'Number of matching changes over time, oldest first, at most 240. Intervals without changes are omitted.',
    ),
  interval_seconds: count.describe('Length of each interval.'),
});
