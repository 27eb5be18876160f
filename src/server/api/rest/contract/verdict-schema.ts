import { z } from 'zod';
import { partKinds, type TextPart } from '../../../../shared/base/text/phrases.ts';
import { observations, serviceFactKinds } from '../../../../shared/model/causes/service-facts.ts';
import {
  type Fate,
  failureKinds,
  fates,
  type VerdictState,
  vacancyKinds,
  verdictStates,
} from '../../../../shared/model/verdict.ts';
import { instanceId } from '../../../../shared/replicated/validation/registration-schemas.ts';
import { count, environment, timestamp } from './fields.ts';
import { shapesOf, typedAs, writtenByHand } from './shapes.ts';

const shape = shapesOf('verdict');

export const unserved = shape(
  'Unserved',
  'The interfaces that have no instance of a service to return, and why. docs/failures-reference.md explains the names.',
  {
    interfaces: z
      .array(z.string())
      .describe(
        'The interfaces that return no instance of the service: dns, xds, consul or mcp. A name such as leader.production means that no candidate of that environment can lead, and leader means the same for the candidates without an environment. A later release can add names.',
      ),
    states: z.array(z.string()).describe('The states that the instances are in, such as draining or unchecked.'),
  },
);

const failure = shape('Failure', 'What the registry has recorded about a failed instance.', {
  kind: z
    .enum(failureKinds)
    .describe(
      "What the registry has recorded. source: the instance's source reports it as unhealthy, or was not renewed until the instance expired. restart: it deregistered during a safe restart, and has not returned in time. reboot: it has not returned after a boot of its node. start: it never had a check result.",
    ),
  instance: instanceId.describe('Id of the instance.'),
  label: z.string().optional().describe('Its name for people, such as web on h1. Absent if that name is the id.'),
  reason: z
    .string()
    .optional()
    .describe("The reason of a crash, such as exit code 7, or the beginning of the failed check's output."),
  refused_from: z
    .string()
    .optional()
    .describe(
      'The address from which the responding member has refused its heartbeats. Any caller can send such a heartbeat, so this never changes the state.',
    ),
  node: z
    .string()
    .optional()
    .describe(
      'The node of the instance, if the missing heartbeats are those of its agent, or the check is a check of the node.',
    ),
});

export const drainedInstance = shape('DrainedInstance', 'A listed instance that is drained, or in maintenance.', {
  service: z.string().describe('Name of the service.'),
  id: instanceId,
  label: z.string().describe('Name of the instance for people, such as web on h1.'),
  environment: environment.optional(),
  since: timestamp.optional().describe('When the drain began, if the registry has recorded that.'),
  reason: z.string().optional().describe('Why the instance is drained.'),
  restart: z.boolean().describe('Whether a safe restart of the instance or of its node holds the drain.'),
  overdue: z.boolean().describe('Whether that restart should have ended by now.'),
});

const vacancyGroup = shape(
  'VacancyGroup',
  'The places of one kind in which nothing serves, and whose instances had the same fate.',
  {
    kind: typedAs(z.enum(vacancyKinds), 'VacancyKind', 'model/verdict.ts').describe(
      'A planned vacancy raises no alarm. An awaited one becomes a failure after 10 minutes.',
    ),
    fate: typedAs(z.enum(Object.keys(fates) as [Fate, ...Fate[]]), 'Fate', 'model/verdict.ts').describe(
      'What became of the instances. A later release can add fates.',
    ),
    count,
    since: timestamp.describe('When the newest of these vacancies began.'),
    instance: instanceId
      .optional()
      .describe('The instance of the newest of these vacancies. Absent for the fate expected.'),
    label: z.string().optional().describe('Its name for people. Absent if that name is the id.'),
  },
);

const steadyFailure = shape('SteadyFailure', 'Since when an instance has failed calls at the present rate.', {
  instance: instanceId,
  since: timestamp,
});

const recentFailure = shape('RecentFailure', 'A failure or an unplanned restart that counts towards flapping.', {
  instance: instanceId,
  at: timestamp,
});

const failingCalls = shape('FailingCalls', 'What callers by name report while their calls fail (docs/calls.md).', {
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
    .array(steadyFailure)
    .optional()
    .describe('Since when the sites of those instances have failed at the present rate, also before a restart.'),
  intermittent: z
    .array(steadyFailure)
    .optional()
    .describe('Like steady, for at most 20 instances whose failures go on, but are below an alarm just now.'),
  total: z
    .boolean()
    .optional()
    .describe('True if nearly all reported calls to all serving instances fail, and every declared dependent reports.'),
});

const state = typedAs(
  z.enum(Object.keys(verdictStates) as [VerdictState, ...VerdictState[]]),
  'VerdictState',
  'model/verdict.ts',
);

const environmentVerdict = shape(
  'EnvironmentVerdict',
  'The verdict on a service in one environment. Its counts count the ids of one process once.',
  {
    state: state.describe('docs/verdicts.md explains the states. A later release can add states.'),
    needs_attention: z.boolean().describe('Never true for a preview, whatever its state is.'),
    environment: environment
      .optional()
      .describe(
        'Instances without an environment count as production. Their verdict lacks the field if the service names no environment.',
      ),
    serving: count.describe('Local instances that are up or presumed, and do not drain.'),
    presumed: count
      .optional()
      .describe('Serving instances that are unknown since the registry restarted. Absent without any.'),
    failed: count.describe('Local instances that are unhealthy, or that were lost and whose places are still vacant.'),
    not_checked: count
      .optional()
      .describe('Serving instances that have neither heartbeats nor a check of their own. Absent without any.'),
    min_up: count
      .optional()
      .describe(
        'The minimum of serving instances: the greatest metadata.min_up among the local instances, or that of the last one. Absent without a minimum.',
      ),
    environment_assumed: z
      .boolean()
      .optional()
      .describe('True if the instances name no environment, and only count as production.'),
    shared_with: z
      .string()
      .optional()
      .describe(
        'The verdict also holds for these callers if their environment lacks the service: all, or development.',
      ),
    unclaimed: z
      .boolean()
      .optional()
      .describe(
        'True if production neither has the service nor keeps its name, so that callers without an environment get staging and development.',
      ),
    counting: count
      .optional()
      .describe(
        'Instances that count towards min_up, if that number differs from serving, for example because of warnings.',
      ),
    starting: count.optional().describe('New or restarted instances that are not ready yet. Absent without any.'),
    starting_version: z.string().optional().describe('The version of the newest instance that has not become ready.'),
    served_before: count.optional().describe('The usual number of serving instances, if fewer serve now.'),
    vacancies: z
      .array(vacancyGroup)
      .optional()
      .describe('What became of the instances that lack, with the newest first. Absent without any.'),
    spare_failure: failure
      .optional()
      .describe(
        'The latest crash or expiry that has cost nothing, because an additional instance served. It raises no alarm.',
      ),
    recent_failures: z
      .array(recentFailure)
      .optional()
      .describe('At most 12 failures of the last 15 minutes, with those of crash loops first. Absent without any.'),
    vanished: z
      .boolean()
      .optional()
      .describe('True if the service had served for an hour or more, and now has no instance.'),
    ends_with_expect: z
      .boolean()
      .optional()
      .describe('True if expecting as many instances as serve now would end the alarm.'),
    drained: z
      .array(drainedInstance)
      .optional()
      .describe('At most 10 drained instances, with restarts first, and then the oldest drain. Absent without any.'),
    failing_calls: failingCalls
      .optional()
      .describe('Present while the reports of callers raise an alarm, even if the service has a worse state.'),
    failure: failure.optional().describe('One of the failed instances.'),
    region: z
      .string()
      .optional()
      .describe(
        'The nearest peer region that serves in place of this region. For down and unknown, the region with that state.',
      ),
    unserved: unserved
      .optional()
      .describe(
        'Present if an interface returns no instance of this environment, although not all of them have failed.',
      ),
  },
);

/** The schema of the field `verdict`, wherever a response has it. */
export const verdict = shape(
  'Verdict',
  'The verdict on the environment that matters most, which is production unless only another one needs attention.',
  {
    others: z
      .array(environmentVerdict)
      .optional()
      .describe('The verdicts on the other environments of the service. Absent, and never empty, without any.'),
  },
  environmentVerdict,
)
  .optional()
  .describe('Whether the service is up, in the environment that matters most.');

/** The schema of the field `parts`, which stands beside a `text`. */
export const textParts = z
  .array(
    writtenByHand<TextPart>(
      'TextPart',
      'base/text/phrases.ts',
      'verdict',
    )('One part of a text.', {
      kind: z.enum(partKinds).describe('A later release can add kinds. Show the text of an unknown kind as it is.'),
      text: z.string().describe('A time is in UTC (RFC 3339), and a command has no quotation marks.'),
    }),
  )
  .optional()
  .describe('The same text in typed parts, so that you can show local times or links. Absent if it has only words.');

/** The schema of the current facts about a service, wherever a response has them. */
export const serviceFacts = z
  .array(
    shape('ServiceFact', 'One thing that the registry knows about the present of a service.', {
      kind: z.enum(serviceFactKinds).describe('docs/verdicts.md explains the kinds. A later release can add kinds.'),
      subject: z
        .string()
        .describe('The instance, the node or the service that the fact is about. Of several, it is the first.'),
      at: timestamp.optional().describe('When the fact began or last happened. Absent if that was not recorded.'),
      environment: environment.optional().describe('The environment of the verdict to which it belongs.'),
      text: z
        .string()
        .describe('The fact in sentences. It can contain text from clients, such as the output of a check.'),
      parts: textParts,
      seen: typedAs(z.enum(observations), 'Observation', 'model/causes/service-facts.ts')
        .optional()
        .describe('What the fact rests on. A later release can add values.'),
      service: z.string().optional().describe('The service that the fact is about, if that is another service.'),
      instances: z.array(z.string()).optional().describe('The ids of at most 20 instances that the fact is about.'),
      instances_total: count.optional().describe('Number of the instances that the fact is about.'),
      callers: z
        .array(z.string())
        .optional()
        .describe('At most 20 services that have reported the calls. The fact says nothing about other callers.'),
      calls: count.optional().describe('Number of attempts at those instances in the latest reports.'),
      failures: count.optional().describe('Number of those attempts that have failed.'),
      host: z
        .string()
        .optional()
        .describe(
          'The node or the address that the failing instances share, with each other or with those of other services.',
        ),
      until: timestamp.optional().describe('When an outage ended.'),
    }),
  )
  .optional();
