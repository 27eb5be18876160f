import type { Eventually } from '../../../shared/base/eventually.ts';
import { maxLimit } from '../../../shared/model/queries/query-parameters.ts';
import type { InstancePage, ListQuery, ReadResponse } from '../../../shared/model/service.ts';
import { RegistryError } from '../../../shared/replicated/errors.ts';
import type { InstanceFilter } from '../../../shared/replicated/queries/catalog-queries.ts';

/**
 * Reads all pages of a list. Each instance that is registered the whole time is returned once. No page is older than the
 * page before.
 * @throws RegistryError if a page cannot be read or is older, so that an incomplete list is never taken for a complete one
 */
export async function* listPages(
  list: (query: ListQuery) => Eventually<ReadResponse<InstancePage>>,
  filter: InstanceFilter,
): AsyncGenerator<ReadResponse<InstancePage>, void> {
  let oldest = 0;
  for (let cursor: string | null = ''; cursor !== null;) {
    const page: ReadResponse<InstancePage> = await list({ ...filter, limit: maxLimit, cursor });
    if (page.revision < oldest) {
      throw new RegistryError(
        'service_unavailable',
        'A page of the list was older than the page before. Send the request again.',
        {
          retryAfterSeconds: 1,
        },
      );
    }
    oldest = page.revision;
    yield page;
    cursor = page.value.next;
  }
}
