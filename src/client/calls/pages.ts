import type { ReadResponse } from '../../shared/model/service.ts';
import { RegistryError } from '../../shared/replicated/errors.ts';

/**
 * Yields the response for each page of a list.
 * @throws RegistryError `internal_error` if a page leads to itself, which would never end
 */
export async function* fetchPages<Page extends { readonly next: string | null }>(
  read: (cursor: string) => Promise<ReadResponse<Page>>,
): AsyncGenerator<ReadResponse<Page>, void> {
  for (let cursor: string | null = ''; cursor !== null;) {
    const response: ReadResponse<Page> = await read(cursor);
    yield response;
    if (response.value.next === cursor) {
      throw new RegistryError('internal_error', 'The response has the cursor of its own request. Check the proxies.');
    }
    cursor = response.value.next;
  }
}
