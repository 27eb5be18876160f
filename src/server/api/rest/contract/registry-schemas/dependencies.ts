/** The schemas of the dependencies between services. */

import { z } from 'zod';
import type { CatalogNode } from '../../../../../shared/replicated/queries/catalog-queries.ts';
import { serviceName } from '../../../../../shared/replicated/validation/registration-schemas.ts';
import { count, environment, timestamp } from '../fields.ts';
import { shapesOf, writtenByHand } from '../shapes.ts';
import { verdict } from '../verdict-schema.ts';
import { dependencies, health, name } from './common-fields.ts';

const shape = shapesOf('dependencies');

const counted = { name, status: health, instances: count, instances_up: count, instances_unhealthy: count };

const related = shape(
  'RelatedService',
  'A direct or indirect dependency or dependent of the service that a query asks about.',
  {
    ...counted,
    verdict,
    direct: z.boolean().describe('False if the two services are related only through other services.'),
    only_for_previews: z
      .boolean()
      .optional()
      .describe('Present if only previews need this dependency, so `ready` ignores it.'),
  },
);

const relation = { name, status: health, verdict, transitive: z.boolean() };

const countedNode = writtenByHand<CatalogNode>(
  'CatalogNode',
  'replicated/queries/catalog-queries.ts',
  'dependencies',
)('A service as the catalog counts it.', {
  ...counted,
  dependencies: dependencies.describe('The services that any of its instances depends on.'),
});

const node = shape('ServiceNode', 'A service in the dependency graph.', { verdict }, countedNode);

const edge = shape('DependencyEdge', 'The first service depends on the second one.', {
  from: serviceName,
  to: serviceName,
});

const missing = z.array(
  shape('MissingService', 'A dependency that is not registered.', {
    name,
    required_by: z.array(serviceName),
    verdict: verdict.describe('Tells a service that is up in a peer region from one that has crashed or never ran.'),
  }),
);

const preview = shape(
  'Preview',
  'A preview with the services that it runs itself. It borrows all other services from its base.',
  {
    environment,
    base: environment,
    since: timestamp.describe(
      'When the oldest of its listed instances registered, or when it lost a service before that.',
    ),
    services: z
      .array(node)
      .describe('The services that it runs itself, with their counts, dependencies and verdicts there.'),
    missing: missing.describe('Its dependencies that run neither in this preview nor outside the previews.'),
  },
);

export const dependencySchemas = {
  DependencyGraph: shape(
    'DependencyGraph',
    'Which service depends on which. All lists are sorted by name. Unless the query names an environment, the graph covers all of them.',
    {
      services: z.array(node),
      edges: z.array(edge),
      missing: missing.describe('Dependencies without an instance. At most 10000.'),
      cycles: z
        .array(dependencies)
        .describe(
          'Circular dependencies. Each group of services that depend on each other has a shortest cycle through the service whose name comes first in the alphabet.',
        ),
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
    },
  ),
  Dependencies: shape('ServiceDependencies', 'The dependencies of a service.', {
    ...relation,
    dependencies: z.array(related),
    ready: z
      .boolean()
      .describe(
        'Whether all dependencies serve, here or in a peer region. One that has only presumed instances is not ready.',
      ),
  }),
  Dependents: shape('ServiceDependents', 'The services that depend on a service.', {
    ...relation,
    dependents: z.array(related),
  }),
} as const;
