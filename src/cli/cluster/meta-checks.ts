import { z } from 'zod';
import { inParallel } from '../../shared/base/in-parallel.ts';
import { errorText } from '../../shared/base/text/error-text.ts';
import { formatList } from '../../shared/base/text/formats.ts';
import { printable } from '../../shared/base/text/printable.ts';
import { metaProblems } from '../../shared/consul/mapping.ts';
import { nodeMetaProblems, rightKeysAdvice } from '../../shared/model/consul/environment-keys.ts';
import { environmentOfTag, shortTagProblem, type Tagged, tagProblems } from '../../shared/model/misleading-tags.ts';
import { environmentIn, environmentKey, standardEnvironmentIn } from '../../shared/replicated/consul/meta.ts';
import { standardEnvironments } from '../../shared/replicated/environment-names.ts';
import type { Environment } from '../../shared/replicated/records.ts';
import { type ConsulApi, readBody } from '../../sync/consul/consul-api.ts';
import type { DoctorCheck } from './checks.ts';

const services = z.record(z.string(), z.array(z.string()).nullable());
const instances = z.array(
  z.object({ ServiceMeta: z.record(z.string(), z.string()), ServiceTags: z.array(z.string()) }),
);
const nodes = z.array(z.object({ Node: z.string(), Meta: z.record(z.string(), z.string()).nullish() }));

type Listed = z.infer<typeof instances>[number];

/** A warning names at most this many services. */
const maxNamed = 10;

/** Concurrent reads share the leader's confirmation. With more of them, the responses of large services could fill the memory. */
const readsAtOnce = 8;

/**
 * Returns a warning for each mistake in the `Meta` and the tags of services, because Consul's API cannot warn when they register.
 * @param limitMs no further service is read after this time
 */
export async function metaChecks(api: ConsulApi, limitMs: number): Promise<readonly DoctorCheck[]> {
  const untilMs = performance.now() + limitMs;
  const names = await servicesToCheck(api);
  const having = new Map<string, Set<string>>();
  const unfinished: string[] = [];
  const note = (problem: string, name: string) =>
    having.set(problem, (having.get(problem) ?? new Set<string>()).add(name));
  // The problems are noted in the order of the names, whichever response comes first.
  const findings = names.map((name): readonly [name: string, problems: readonly string[]] => [name, []]);
  try {
    await inParallel(names, readsAtOnce, async (name, position) => {
      if (performance.now() > untilMs) throw new Error('There are too many for this --timeout.');
      const found = (await api.read(`/v1/catalog/service/${encodeURIComponent(name)}?consistent`, instances)) ?? [];
      findings[position] = [name, [...distinct(found).flatMap(problemsOf), ...problemsOfTags(found)]];
    });
    for (const { Node, Meta } of await listNodes(api)) findings.push([`node ${Node}`, nodeMetaProblems(Meta ?? {})]);
  } catch (error) {
    unfinished.push(`Not all services were checked. ${errorText(error)}`);
  }
  for (const [name, problems] of findings) for (const problem of problems) note(problem, name);
  const texts = [...having].map(([problem, names]) => {
    return `${formatList([...names], { most: maxNamed })}: ${problem}`;
  });
  return [...texts, ...unfinished].map((text) => ({ check: 'meta', result: 'warning', details: printable(text) }));
}

/** Returns the services that have any `Meta`, or a tag that is the name of an environment. */
async function servicesToCheck(api: ConsulApi): Promise<readonly string[]> {
  const list = async (filter: string) => {
    const path = `/v1/catalog/services?consistent&filter=${encodeURIComponent(filter)}`;
    // A gateway does not serve Consul's API, and the other checks report a member that does not respond.
    return Object.entries(readBody(await api.attempt({ method: 'GET', path }), services) ?? {});
  };
  const [withMeta, withoutMeta] = await Promise.all([list('ServiceMeta is not empty'), list('ServiceMeta is empty')]);
  const tagged = withoutMeta.filter(([, tags]) => tags?.some(environmentOfTag));
  return [...new Set([...withMeta, ...tagged].map(([name]) => name))].sort();
}

/** The instances of a service mostly have the same `Meta` and tags, and so the same problems. */
function distinct(listed: readonly Listed[]): readonly Listed[] {
  return [...new Map(listed.map((each) => [JSON.stringify(each), each])).values()];
}

async function listNodes(api: ConsulApi): Promise<z.infer<typeof nodes>> {
  return readBody(await api.attempt({ method: 'GET', path: '/v1/catalog/nodes?consistent' }), nodes) ?? [];
}

/** Consul's API shows the stored environment as a tag. An earlier release stored none for a name such as `qa`. */
function storedEnvironmentOf({ ServiceMeta, ServiceTags }: Listed): Environment | undefined {
  const environment = environmentIn(ServiceMeta);
  return environment && ServiceTags.includes(environment) ? environment : undefined;
}

function problemsOfTags(listed: readonly Listed[]): readonly string[] {
  const tagged = listed.map(
    (each): Tagged => ({
      environment: storedEnvironmentOf(each),
      tags: each.ServiceTags.map((tag) => tag.toLowerCase()),
    }),
  );
  return [
    ...tagged.flatMap(tagProblems),
    ...standardEnvironments.flatMap((each) => shortTagProblem(each, tagged) ?? []),
  ];
}

function problemsOf(listed: Listed): readonly string[] {
  const meta = listed.ServiceMeta;
  const environment = environmentIn(meta);
  if (environment === storedEnvironmentOf(listed)) return metaProblems(meta);
  if (environment !== standardEnvironmentIn(meta))
    return [`The key "${environmentKey}" has set no environment. ${rightKeysAdvice}`, ...metaProblems(meta)];
  const outdated = `The environment ${JSON.stringify(meta.environment)} means ${environment} only after the instance has registered again. Until then, it has no environment.`;
  return [outdated, ...metaProblems(meta)];
}
