import { z } from 'zod';
import { environments, instanceId } from '../../../model/validation/registration-schemas.ts';
import { type Failure, failureKinds, type Verdict, type VerdictState, verdictStates } from '../../../model/verdict.ts';
import { count, fieldsOf } from './fields.ts';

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
  reason: z.string().optional().describe('The reason of a crash, such as exit code 7.'),
  refused_from: z.string().optional().describe('The address from which this member has refused its heartbeats.'),
  node: z.string().optional().describe('The node of the instance, if the instance failed through its node.'),
});

const inOneEnvironment = {
  state: z
    .enum(Object.keys(verdictStates) as [VerdictState, ...VerdictState[]])
    .describe('docs/verdicts.md explains the states. A later release can add states.'),
  needs_attention: z.boolean(),
  environment: z.enum(environments).optional().describe('Absent if the service names no environment.'),
  serving: count.describe('Local instances that are up and do not drain.'),
  failed: count.describe('Local instances that are unhealthy, or were lost in the last hour and not replaced.'),
  min_up: count.optional().describe('The minimum of serving instances, if the service declares one in its metadata.'),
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
