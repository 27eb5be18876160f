/*
 * A member of 0.8.0 shows an instance from Consul's API as it was registered, also after an update. This file finds the instances
 * whose address or tags the upgrade will change in DNS and Consul's API. Delete it together with `upgrade-checks.ts`.
 */

import { z } from 'zod';
import { inParallel } from '../../shared/base/in-parallel.ts';
import { withoutBrackets } from '../../shared/base/text/brackets.ts';
import { errorText } from '../../shared/base/text/error-text.ts';
import { formatList } from '../../shared/base/text/formats.ts';
import { printable } from '../../shared/base/text/printable.ts';
import { nativeTagsOf } from '../../shared/model/consul/native-fields.ts';
import { nativeId } from '../../shared/model/consul/native-names.ts';
import { type Endpoint, endpointsOf } from '../../shared/replicated/endpoints.ts';
import type { InstanceRecord } from '../../shared/replicated/records.ts';
import type { ConsulApi } from '../../sync/consul/consul-api.ts';
import { parallelReads } from '../../sync/consul/consul-reads.ts';
import type { DoctorCheck } from './checks.ts';
import { forEachInstance } from './instance-pages.ts';
import type { StatusView } from './member-views.ts';
import { awaitsUpgrade } from './upgrade-checks.ts';

const maxNamed = 20;

const entries = z.array(
  z.object({
    ServiceID: z.string(),
    ServiceAddress: z.string(),
    ServicePort: z.number(),
    ServiceTags: z.array(z.string()),
  }),
);

type Entry = z.infer<typeof entries>[number];

/** The native id of an instance from Consul's API ends with a hash. */
const hashOfId = /-[\da-f]{12}$/;

/** Returns no finding for a cluster that has been upgraded. */
export async function updateChecks(asked: StatusView, api: ConsulApi): Promise<DoctorCheck[]> {
  if (!awaitsUpgrade(asked)) return [];
  const warning = (text: string): DoctorCheck[] => [{ check: 'upgrade', result: 'warning', details: printable(text) }];
  try {
    const byService = new Map<string, InstanceRecord[]>();
    await forEachInstance(asked, (record) => {
      const { name, consul_name = name, id, permanent, source } = record;
      if (!permanent || source !== undefined || !hashOfId.test(id)) return;
      if (!byService.get(consul_name)?.push(record)) byService.set(consul_name, [record]);
    });
    const found = await inParallel([...byService], parallelReads, async ([name, records]) => {
      const shown = (await api.read(`/v1/catalog/service/${encodeURIComponent(name)}`, entries)) ?? [];
      return updatedAmong(shown, records).map(({ ServiceID }) => `${name}/${ServiceID}`);
    });
    const updated = found.flat();
    if (updated.length === 0) return [];
    return warning(
      `${formatList(updated, { most: maxNamed })}: An update has changed the address or the tags. DNS and Consul's API show that change only after the upgrade. To undo it, register the service again.`,
    );
  } catch (error) {
    return warning(`The effect of the upgrade on updated instances was not checked. ${errorText(error)}`);
  }
}

/** The machines of a service can use the same id, so an entry is updated if none of the instances with its id agrees. */
function updatedAmong(shown: readonly Entry[], records: readonly InstanceRecord[]): Entry[] {
  const stemOf = (id: string) => id.replace(hashOfId, '');
  const byStem = Map.groupBy(records, ({ id }) => stemOf(id));
  return shown.filter((entry) => {
    const alike = byStem.get(stemOf(nativeId('', entry.ServiceID)));
    return alike?.every((record) => differs(entry, record));
  });
}

function differs(
  { ServiceAddress, ServicePort, ServiceTags }: Entry,
  { interfaces, metadata }: InstanceRecord,
): boolean {
  const isShown = ({ host, port }: Endpoint) =>
    port === ServicePort && host === withoutBrackets(ServiceAddress.toLowerCase());
  const endpoints = endpointsOf(interfaces);
  if (endpoints.length > 0 && ServicePort > 0 && !endpoints.some(isShown)) return true;
  // Consul's API adds the environment to the tags.
  const keyOf = (tags: readonly string[]) =>
    tags
      .filter((tag) => tag !== metadata.environment)
      .sort()
      .join();
  return keyOf(nativeTagsOf(ServiceTags)) !== keyOf(metadata.tags ?? []);
}
