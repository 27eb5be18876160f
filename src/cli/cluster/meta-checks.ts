import { z } from 'zod';
import { errorText } from '../../base/text/error-text.ts';
import { printable } from '../../base/text/printable.ts';
import { metaProblems } from '../../consul/mapping.ts';
import { environmentIn } from '../../model/consul/meta.ts';
import { type ConsulApi, readBody } from '../../sync/consul/consul-api.ts';
import type { DoctorCheck } from './checks.ts';

const services = z.record(z.string(), z.unknown());
const instances = z.array(
  z.object({ ServiceMeta: z.record(z.string(), z.string()), ServiceTags: z.array(z.string()) }),
);

/** A warning names at most this many services. */
const maxNamed = 10;

/**
 * Returns a warning for each mistake in the `Meta` of services, because Consul's API cannot warn when they register.
 * @param limitMs no further service is read after this time
 */
export async function metaChecks(api: ConsulApi, limitMs: number): Promise<readonly DoctorCheck[]> {
  const untilMs = performance.now() + limitMs;
  const query = `?consistent&filter=${encodeURIComponent('ServiceMeta is not empty')}`;
  // A gateway does not serve Consul's API, and the other checks report a member that does not respond.
  const listed = readBody(await api.attempt({ method: 'GET', path: `/v1/catalog/services${query}` }), services);
  const having = new Map<string, Set<string>>();
  const unfinished: string[] = [];
  try {
    for (const name of Object.keys(listed ?? {})) {
      if (performance.now() > untilMs) throw new Error('There are too many for this --timeout.');
      const found = await api.read(`/v1/catalog/service/${encodeURIComponent(name)}${query}`, instances);
      for (const problem of found?.flatMap(problemsOf) ?? [])
        having.set(problem, (having.get(problem) ?? new Set<string>()).add(name));
    }
  } catch (error) {
    unfinished.push(`Not all services were checked. ${errorText(error)}`);
  }
  const texts = [...having].map(([problem, names]) => {
    const more = names.size > maxNamed ? ` and ${names.size - maxNamed} more` : '';
    return `${[...names].slice(0, maxNamed).join(', ')}${more}: ${problem}`;
  });
  return [...texts, ...unfinished].map((text) => ({ check: 'meta', result: 'warning', details: printable(text) }));
}

function problemsOf({ ServiceMeta: meta, ServiceTags: tags }: z.infer<typeof instances>[number]): readonly string[] {
  // Consul's API shows the stored environment as a tag. An earlier release stored none for a name such as `qa`.
  const environment = environmentIn(meta);
  if (environment === undefined || tags.includes(environment)) return metaProblems(meta);
  const outdated = `The environment ${JSON.stringify(meta.environment)} means ${environment} only after the instance has registered again. Until then, it has no environment.`;
  return [outdated, ...metaProblems(meta)];
}
