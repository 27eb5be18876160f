import { inParallel } from '../../shared/base/in-parallel.ts';
import { errorText } from '../../shared/base/text/error-text.ts';
import { type HealthEntry, healthEntries } from '../../shared/consul/imported.ts';
import { mayChange } from '../../shared/model/access/write-rights.ts';
import { isFurther } from '../../shared/replicated/environment-names.ts';
import { parallelReads } from '../../sync/consul/consul-reads.ts';
import { syncedId } from '../../sync/consul/synced-instance.ts';
import { OriginError } from '../../sync/origin-error.ts';
import { type ConnectionFlags, clientFor, membersIn } from '../options/connection-options.ts';
import { fetchIdentity } from '../options/own-identity.ts';
import { consulApiOfMembers } from './connect.ts';

/**
 * Reads the instances of a source through Consul's API, because only that API shows their ids, tags and nodes.
 * @throws OriginError that can pass, so that the sync tries again
 */
export async function copiesInSource(source: string, flags: ConnectionFlags): Promise<readonly HealthEntry[]> {
  const client = await clientFor(flags);
  try {
    const records = await client.list({ source });
    const ids = new Set(records.map(({ id }) => id));
    const members = await consulApiOfMembers([...membersIn(flags).keys()], flags);
    // A lookup sees a further environment only if it names that environment.
    const paths = records.map(
      ({ name, consul_name = name, metadata: { environment } }) =>
        `/v1/health/service/${encodeURIComponent(consul_name)}?passing=false${isFurther(environment) ? `&tag=${environment}` : ''}`,
    );
    const lists = await inParallel([...new Set(paths)], parallelReads, (path) => members.read(path, healthEntries));
    return lists.flatMap((entries) => entries ?? []).filter((entry) => ids.delete(syncedId(entry, source)));
  } catch (error) {
    throw new OriginError(
      `Consul hides instances, and their copies cannot be read: ${errorText(error)}`,
      'unavailable',
    );
  } finally {
    client.close();
  }
}

/** Implements `ReadSpellings`. @throws OriginError that can pass, so that the sync tries again */
export async function spellingsUnder(name: string, flags: ConnectionFlags): Promise<readonly string[] | null> {
  const client = await clientFor(flags);
  try {
    if (!mayChange(await fetchIdentity(flags), name)) return null;
    return (await client.list({ services: [name] })).map(({ consul_name = name }) => consul_name);
  } catch (error) {
    throw new OriginError(`the names of the registry's services cannot be read: ${errorText(error)}`, 'unavailable');
  } finally {
    client.close();
  }
}
