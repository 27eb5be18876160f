import { z } from 'zod';
import { causes, changeKinds, statementKinds } from '../../../../shared/model/causes/explanation.ts';
import { type ClusterEvent, clusterEventTypes } from '../../../../shared/replicated/causes/cluster-events.ts';
import { serviceName } from '../../../../shared/replicated/validation/registration-schemas.ts';
import { count, environment, timestamp } from './fields.ts';
import { shapesOf, typedAs, writtenByHand } from './shapes.ts';
import { serviceFacts, textParts, verdict } from './verdict-schema.ts';

const shape = shapesOf('explanation');

const cause = typedAs(z.enum(causes), 'Cause', 'model/causes/explanation.ts');

const fact = shape('Fact', 'One recorded fact that belongs to an explanation.', {
  kind: z
    .enum(['evidence', 'change', 'effect'])
    .describe('evidence: the first sign of the outage. change: it happened shortly before. effect: it followed.'),
  at: timestamp,
  service: serviceName.optional().describe('The service that the fact is about. Absent for the registry itself.'),
  actor: z.string().optional().describe('Who requested the change, as in the history. Absent if nobody did.'),
  text: z
    .string()
    .describe('One sentence, without the time. It can contain text from clients, such as the output of a check.'),
});

const recordedChange = shape(
  'RecordedChange',
  'One row in the table of changes. It stands for all equal changes of one subject, and claims no cause.',
  {
    at: timestamp.describe('When the first of the equal changes happened.'),
    until: timestamp.optional().describe('When the last one happened. Absent if that is the same time.'),
    kind: z.enum(changeKinds).describe('A later release can add kinds.'),
    subject: z.string().describe('What has changed, for people: a service, a node or the registry.'),
    service: serviceName.optional().describe('The service that has changed. Absent for the registry itself.'),
    nodes: z.array(z.string()).optional().describe('At most 20 nodes that have changed.'),
    instances: z.array(z.string()).optional().describe('The ids of at most 20 instances that have changed.'),
    instances_total: count.optional().describe('Number of the instances that have changed.'),
    before: z
      .string()
      .optional()
      .describe('The version, environment or address before, if all the instances share it.'),
    after: z.string().optional().describe('The version, environment or address after, if all the instances share it.'),
    actors: z
      .array(z.string())
      .optional()
      .describe('At most 20 of those who requested the changes, as in the history. Absent if nobody did.'),
    text: z.string().describe('The change in a few words. It can contain text from clients.'),
  },
);

const statement = shape('Statement', 'One part of the summary of an explanation.', {
  kind: z
    .enum(statementKinds)
    .describe(
      'fact and advice are current facts, and history is what the history adds. A later release can add kinds.',
    ),
  text: z.string().describe('One or more sentences.'),
  parts: textParts,
});

const leadership = shape('Leadership', 'Which instance leads a service in one environment, or why none does.', {
  environment: z.string().optional().describe('Absent for the candidates that have no environment.'),
  instance: z.string().optional().describe('Id of the instance that leads. Absent if no instance leads.'),
  leader_token: count.optional().describe('Fencing token of that instance.'),
  since: timestamp
    .optional()
    .describe('When the instance was elected, or the last leader lost its place. Absent if the history lacks it.'),
  text: z.string().describe('The same facts in sentences, with the reason of the last change.'),
  parts: textParts,
});

/** The schemas of the registry's own events and of the explanation of an outage. */
export const causeSchemas = {
  ClusterEvent: writtenByHand<ClusterEvent>(
    'ClusterEvent',
    'replicated/causes/cluster-events.ts',
    'explanation',
  )('An event of the registry itself, such as a change of the leader.', {
    number: count.describe('Position among the events of the cluster. It is the same on all members.'),
    type: z.enum(clusterEventTypes).describe('A later release can add types.'),
    at: timestamp.describe('When the event happened, or when the period that it describes ended.'),
    since: timestamp.optional().describe('When the period began. Absent for an event without a duration.'),
    revision: count.describe('Revision of the registry at the event. The changes that it caused have higher ones.'),
    member: z.string().optional().describe('The member that the event is about, such as the new leader.'),
    service: serviceName.optional().describe('The service of an event of the type expected.'),
    environment: environment.optional().describe('The environment of that service.'),
    count: count.optional().describe('How many of its instances should serve.'),
    actor: z.string().optional().describe('Who stated that count.'),
    text: z.string().describe('One sentence that describes the event for people.'),
  }),
  Explanation: shape('Explanation', 'Explains from the history why a service is down, or was down.', {
    service: serviceName.describe('Name of the service.'),
    environment: z
      .string()
      .optional()
      .describe(
        'The environment that the explanation is about. Unless the query names one, it is production, or else the one with the problem.',
      ),
    summary: z
      .string()
      .describe('The answer in sentences. It also says so if there was no outage, or if the history has no cause.'),
    began_at: timestamp
      .optional()
      .describe('When the outage began. Absent without an outage, or if it began before the history.'),
    ended_at: timestamp.optional().describe('When the outage ended. Absent while it lasts.'),
    cause: cause
      .optional()
      .describe('Absent without an outage, or if the history has no cause. A later release can add causes.'),
    likely_causes: z
      .array(cause)
      .optional()
      .describe('The guesses that no fact speaks against. The first one is the cause. Absent without any.'),
    cause_path: z
      .array(z.string())
      .optional()
      .describe('The services from this one to the dependency that is a likely cause. Absent without one.'),
    facts: z.array(fact).describe('The recorded facts, oldest first.'),
    changes: z
      .array(recordedChange)
      .optional()
      .describe('At most 10 changes from shortly before and during the problem, oldest first. Absent without any.'),
    more_changes_since: timestamp
      .optional()
      .describe('Present if the list of changes may lack some. The history has all of them from this time on.'),
    statements: z.array(statement).optional().describe('The parts of the summary, in their order.'),
    affected: z
      .array(serviceName)
      .describe('Services that depend on this service, directly or not, and failed during its outage.'),
    leaders: z
      .array(leadership)
      .optional()
      .describe(
        "The service's leader in the environment of the explanation. Absent, and never empty, without candidates.",
      ),
    verdict: verdict.describe('The present verdict on the service. Absent if the query asks about an earlier time.'),
    current_facts: serviceFacts.describe(
      'The current facts, which the summary states too. Absent without any, and for an earlier time.',
    ),
  }),
} as const;
