/**
 * Programs such as Traefik and Prometheus read all instances of a service from Consul's API, and choose among them by their
 * tags or their `Meta`. So those fields must lead to the same instances as a selector does.
 */

import type { ShownService } from '../../replicated/consul/compat.ts';
import { environmentIn, environmentKey } from '../../replicated/consul/meta.ts';
import { isFurther } from '../../replicated/environment-names.ts';
import type { Instance } from '../../replicated/machine.ts';
import { isForeignTag } from '../../replicated/queries/tags.ts';
import { type ElectionLookup, leaderLabel } from './selector.ts';

/** Adds the environment and the leadership of an instance, and removes the claims to them that are not true. */
export function withTrueLabels(service: ShownService, instance: Instance, elections: ElectionLookup): ShownService {
  const { metadata } = instance.registration;
  const { environment } = metadata;
  const isLeader = instance.leaderToken !== undefined;
  const isUntrue = (label: string) =>
    label === leaderLabel ? !isLeader && elections(instance) : isForeignTag(label, metadata);
  // Prometheus joins the tags with commas, so a tag with a comma looks like several tags there.
  const tags = service.tags.filter((tag) => {
    const lower = tag.toLowerCase();
    return !(lower.includes(',') ? lower.split(',').some(isUntrue) : isUntrue(lower));
  });
  if (environment !== undefined && !tags.includes(environment)) tags.push(environment);
  if (isLeader && !tags.includes(leaderLabel)) tags.push(leaderLabel);

  let meta = environment === undefined ? service.meta : withEnvironment(service.meta, environment);
  if (isLeader || (meta.leader !== undefined && elections(instance))) meta = { ...meta, leader: String(isLeader) };
  return { ...service, tags, meta };
}

/**
 * A source can set the environment without naming it in the `Meta`. A name such as `qa` stays,
 * because programs filter by it. A further environment needs both keys, so that a copy through Consul's API keeps it.
 */
function withEnvironment(meta: ShownService['meta'], environment: string): ShownService['meta'] {
  const isTrue = environmentIn(meta) === environment;
  const hasKey = isFurther(environment) || Object.hasOwn(meta, environmentKey);
  if (isTrue && !hasKey) return meta;
  return { ...meta, environment, ...(hasKey && { [environmentKey]: environment }) };
}
