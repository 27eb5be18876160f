import { z } from 'zod';
import { partKinds, type TextPart } from '../../../../shared/base/text/phrases.ts';
import { observations, type ServiceFact, serviceFactKinds } from '../../../../shared/model/causes/service-facts.ts';
import {
  type DrainedInstance,
  type FailingCalls,
  type Failure,
  type Fate,
  failureKinds,
  fates,
  type VacancyGroup,
  type Verdict,
  type VerdictState,
  vacancyKinds,
  verdictStates,
} from '../../../../shared/model/verdict.ts';
import { instanceId, longEnvironmentName } from '../../../../shared/replicated/validation/registration-schemas.ts';
import { count, fieldsOf, timestamp } from './fields.ts';

export const unserved = z.object({
  interfaces: z
    .array(z.string())
    .describe(
      'The interfaces that return no instance of the service: dns, xds, consul or mcp. A name such as leader.production means that no candidate of that environment can lead, and leader means the same for the candidates without an environment. A later release can add names.',
    ),
  states: z.array(z.string()).describe('The states that the instances are in, such as draining or unchecked.'),
});

const failure = fieldsOf<Failure>()({
  kind: z.enum(failureKinds).describe('What the registry has recorded.'),
  instance: instanceId,
  label: z.string().optional().describe('Its name for people, such as web on h1. Absent if that name is the id.'),
  reason: z.string().optional().describe('The reason of a crash, such as exit code 7, or the output of the check.'),
  refused_from: z.string().optional().describe('The address from which this member has refused its heartbeats.'),
  node: z.string().optional().describe('The node of the instance, if the instance failed through its node.'),
});

export const drainedInstance = fieldsOf<DrainedInstance>()({
  service: z.string().describe('Name of the service.'),
  id: instanceId,
  label: z.string().describe('Name of the instance for people, such as web on h1.'),
  environment: longEnvironmentName.optional(),
  since: timestamp.optional().describe('When the drain began, if the registry has recorded that.'),
  reason: z.string().optional().describe('Why the instance is drained.'),
  restart: z.boolean().describe('Whether a safe restart holds the drain.'),
  overdue: z.boolean().describe('Whether that restart should have ended by now.'),
});

const vacancyGroup = fieldsOf<VacancyGroup>()({
  kind: z
    .enum(vacancyKinds)
    .describe('A planned vacancy raises no alarm. An awaited one becomes a failure after 10 minutes.'),
  fate: z
    .enum(Object.keys(fates) as [Fate, ...Fate[]])
    .describe('What became of the instances. A later release can add fates.'),
  count,
  since: timestamp.describe('When the newest of these vacancies began.'),
  instance: instanceId.optional().describe('The instance of the newest of these vacancies.'),
  label: z.string().optional().describe('Its name for people. Absent if that name is the id.'),
});

const failingCalls = fieldsOf<FailingCalls>()({
  since: timestamp.describe('When the first of these reports arrived. A restart or a release does not move it.'),
  text: z.string().describe('Who saw what, in sentences.'),
  calls: count.describe('Number of attempts in the latest reports.'),
  failures: count.describe('Number of those attempts that have failed.'),
  instances: z.array(z.string()).describe('The ids of at most 20 serving instances that fail their callers.'),
  instances_total: count.optional().describe('Number of the serving instances that fail their callers.'),
  callers: z.array(z.string()).describe('At most 20 services to which those callers belong.'),
  unreached: z
    .array(z.string())
    .describe('At most 20 services of which a process of this service reaches no instance.'),
  steady: z
    .array(z.object({ instance: instanceId, since: timestamp }))
    .optional()
    .describe('Since when the sites of those instances have failed at the present rate, also before a restart.'),
  total: z
    .boolean()
    .optional()
    .describe('True if nearly all reported calls to all serving instances fail, and every declared dependent reports.'),
});

const inOneEnvironment = {
  state: z
    .enum(Object.keys(verdictStates) as [VerdictState, ...VerdictState[]])
    .describe('docs/verdicts.md explains the states. A later release can add states.'),
  needs_attention: z.boolean(),
  environment: longEnvironmentName.optional().describe('Absent if the instances name no environment.'),
  serving: count.describe('Local instances that are up and do not drain.'),
  failed: count.describe('Local instances that are unhealthy, or that were lost and whose places are still vacant.'),
  not_checked: count.optional().describe('Serving instances that have neither heartbeats nor a check of their own.'),
  min_up: count.optional().describe('The minimum of serving instances, if the service declares one in its metadata.'),
  environment_assumed: z
    .boolean()
    .optional()
    .describe('True if the instances name no environment, and only count as production.'),
  shared_with: z
    .string()
    .optional()
    .describe('The verdict also holds for these callers if their environment lacks the service: all, or development.'),
  unclaimed: z
    .boolean()
    .optional()
    .describe(
      'True if production does not claim the service, so that callers without an environment get the others too.',
    ),
  counting: count.optional().describe('Instances that count towards min_up, if that number differs from serving.'),
  starting: count.optional().describe('New or restarted instances that are not ready yet.'),
  starting_version: z.string().optional().describe('The version of the newest instance that has not become ready.'),
  served_before: count.optional().describe('The usual number of serving instances, if fewer serve now.'),
  vacancies: z
    .array(vacancyGroup)
    .optional()
    .describe('What became of the instances that lack, with the newest first.'),
  spare_failure: failure
    .optional()
    .describe('The latest failure that has cost nothing, because an additional instance served.'),
  vanished: z
    .boolean()
    .optional()
    .describe('True if the service had served for an hour or more, and now has no instance.'),
  ends_with_expect: z
    .boolean()
    .optional()
    .describe('True if expecting as many instances as serve now would end the alarm.'),
  drained: z.array(drainedInstance).optional().describe('At most 10 drained instances, with restarts first.'),
  failing_calls: failingCalls.optional().describe('Present while the reports of callers raise an alarm.'),
  failure: failure.optional().describe('One of the failed instances.'),
  region: z.string().optional().describe('The peer region that serves instead, or that has this state.'),
  unserved: unserved.optional().describe('Present if an interface returns no instance of this environment.'),
};

/** The schema of the field `verdict`, wherever a response has it. */
export const verdict = fieldsOf<Verdict>()({
  ...inOneEnvironment,
  others: z.array(z.object(inOneEnvironment)).optional().describe('The verdicts on its other environments.'),
})
  .optional()
  .describe('Whether the service is up, in the environment that matters most.');

/** The schema of the field `parts`, which stands beside a `text`. */
export const textParts = z
  .array(
    fieldsOf<TextPart>()({
      kind: z.enum(partKinds).describe('A later release can add kinds. Show the text of an unknown kind as it is.'),
      text: z.string().describe('A time is in UTC (RFC 3339), and a command has no quotation marks.'),
    }),
  )
  .optional()
  .describe('The same text in typed parts, so that you can show local times or links. Absent if it has only words.');

/** The schema of the current facts about a service, wherever a response has them. */
export const serviceFacts = z
  .array(
    fieldsOf<ServiceFact>()({
      kind: z.enum(serviceFactKinds).describe('docs/verdicts.md explains the kinds. A later release can add kinds.'),
      subject: z.string().describe('The instance, the node or the service that the fact is about.'),
      at: timestamp.optional().describe('When the fact began or last happened. Absent if that was not recorded.'),
      environment: longEnvironmentName.optional().describe('The environment of the verdict to which it belongs.'),
      text: z
        .string()
        .describe('The fact in sentences. It can contain text from clients, such as the output of a check.'),
      parts: textParts,
      seen: z.enum(observations).optional().describe('What the fact rests on. A later release can add values.'),
      service: z.string().optional().describe('The service that the fact is about, if that is another service.'),
      instances: z.array(z.string()).optional().describe('The ids of at most 20 instances that the fact is about.'),
      instances_total: count.optional().describe('Number of the instances that the fact is about.'),
      callers: z.array(z.string()).optional().describe('At most 20 services that have reported the calls.'),
      calls: count.optional().describe('Number of attempts at those instances in the latest reports.'),
      failures: count.optional().describe('Number of those attempts that have failed.'),
      host: z.string().optional().describe('The node or the address that the failing instances share.'),
      until: timestamp.optional().describe('When an outage ended.'),
    }),
  )
  .optional();
