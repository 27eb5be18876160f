/** The schemas of the dependencies between services. */

import { z } from 'zod';
import type { DependencyGraph, Preview, RelatedService } from '../../../../../shared/model/dependencies.ts';
import { longEnvironmentName, serviceName } from '../../../../../shared/replicated/validation/registration-schemas.ts';
import { count, fieldsOf, timestamp } from '../fields.ts';
import { verdict } from '../verdict-schema.ts';
import { dependencies, health, name } from './common-fields.ts';

const counted = { name, status: health, instances: count, instances_up: count, instances_unhealthy: count };

const related = fieldsOf<RelatedService>()({
  ...counted,
  verdict,
  direct: z.boolean().describe('Whether the dependency is direct.'),
  only_for_previews: z
    .boolean()
    .optional()
    .describe('Present if only previews need this dependency, so `ready` ignores it.'),
}).describe('A dependency or dependent.');

const relation = { name, status: health, verdict, transitive: z.boolean() };

const node = z.object({ ...counted, dependencies, verdict }).describe('One service.');

const missing = z.array(z.object({ name, required_by: z.array(serviceName), verdict }));

const preview = fieldsOf<Preview>()({
  environment: longEnvironmentName,
  base: longEnvironmentName,
  since: timestamp.describe('When the oldest of its listed instances registered.'),
  services: z.array(node).describe('The services that it runs itself, with their dependencies and verdicts there.'),
  missing: missing.describe('Its dependencies that run neither in this preview nor outside the previews.'),
}).describe('One preview.');

export const dependencySchemas = {
  DependencyGraph: fieldsOf<DependencyGraph>()({
    services: z.array(node),
    edges: z.array(z.object({ from: serviceName, to: serviceName })),
    missing: missing.describe('Dependencies without an instance. At most 10000.'),
    cycles: z
      .array(dependencies)
      .describe('Circular dependencies: one cycle for each group of services that depend on each other.'),
    startup_order: z
      .array(dependencies)
      .describe(
        'Services in levels. Start all services of a level together, after all previous levels. Services in a cycle share a level.',
      ),
    previews: z.array(preview).optional().describe('Each preview by itself. Absent if there is none.'),
    outside_previews: z
      .array(node)
      .optional()
      .describe(
        'The services that run both in a preview and elsewhere, with their counts and dependencies outside the previews.',
      ),
  }),
  Dependencies: z.object({
    ...relation,
    dependencies: z.array(related),
    ready: z.boolean().describe('Whether all dependencies serve, here or in a peer region.'),
  }),
  Dependents: z.object({ ...relation, dependents: z.array(related) }),
} as const;
