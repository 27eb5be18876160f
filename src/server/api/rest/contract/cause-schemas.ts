import { z } from 'zod';
import { causes, type Explanation, type Fact } from '../../../../shared/model/causes/explanation.ts';
import { type ClusterEvent, clusterEventTypes } from '../../../../shared/replicated/causes/cluster-events.ts';
import { longEnvironmentName, serviceName } from '../../../../shared/replicated/validation/registration-schemas.ts';
import { count, fieldsOf, timestamp } from './fields.ts';
import { leaders } from './leadership-schema.ts';
import { serviceFacts, verdict } from './verdict-schema.ts';

const fact = fieldsOf<Fact>()({
  kind: z
    .enum(['evidence', 'change', 'effect'])
    .describe('evidence: the first sign of the outage. change: it happened shortly before. effect: it followed.'),
  at: timestamp,
  service: serviceName.optional().describe('The service that the fact is about. Absent for the registry itself.'),
  actor: z.string().optional().describe('Who requested the change. Absent if nobody did.'),
  text: z.string().describe('One sentence. It can contain text from clients, such as the output of a check.'),
}).describe('One recorded fact.');

/** The schemas of the registry's own events and of the explanation of an outage. */
export const causeSchemas = {
  ClusterEvent: fieldsOf<ClusterEvent>()({
    number: count.describe('Position among the events of the cluster. It is the same on all members.'),
    type: z.enum(clusterEventTypes).describe('A later release can add types.'),
    at: timestamp.describe('When the event happened, or when the period that it describes ended.'),
    since: timestamp.optional().describe('When the period began. Absent for an event without a duration.'),
    revision: count.describe('Revision of the registry at the event. The changes that it caused have higher ones.'),
    member: z.string().optional().describe('The member that the event is about, such as the new leader.'),
    service: serviceName.optional().describe('The service of an event of the type expected.'),
    environment: longEnvironmentName.optional().describe('The environment of that service.'),
    count: count.optional().describe('How many of its instances should serve.'),
    actor: z.string().optional().describe('Who stated that count.'),
    text: z.string().describe('One sentence that describes the event for people.'),
  }).describe('An event of the registry itself, such as a change of the leader.'),
  Explanation: fieldsOf<Explanation>()({
    service: serviceName.describe('Name of the service.'),
    summary: z.string().describe('The answer in sentences. It also says so if no cause was recorded.'),
    began_at: timestamp.optional().describe('When the outage began. Absent without an outage, or if that is unknown.'),
    ended_at: timestamp.optional().describe('When the outage ended. Absent while it lasts.'),
    cause: z
      .enum(causes)
      .optional()
      .describe('Absent without an outage, or if the history has no cause. A later release can add causes.'),
    likely_causes: z
      .array(z.enum(causes))
      .optional()
      .describe('The guesses that no fact speaks against. The first one is the cause. Absent without any.'),
    cause_path: z
      .array(z.string())
      .optional()
      .describe('The services from this one to the dependency that is a likely cause. Absent without one.'),
    facts: z.array(fact).describe('The recorded facts, oldest first.'),
    affected: z.array(serviceName).describe('Services that depend on this service and failed during its outage.'),
    leaders,
    verdict,
    current_facts: serviceFacts.describe(
      'The current facts, which the summary states too. Absent without any, and for an earlier time.',
    ),
  }).describe('Why a service is down, or was down.'),
} as const;
