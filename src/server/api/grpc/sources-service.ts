import { listEntryCounter } from '../../../shared/grpc-messages/list-entries.ts';
import { type ListSourcesRequest, toListSourcesResponse } from '../../../shared/grpc-messages/sources.ts';
import { parseConsistency } from '../../../shared/model/queries/queries.ts';
import { checkItemCount, maxChangeRequestBytes } from '../../../shared/model/validation/source-requests.ts';
import { operations } from '../operations.ts';
import { plain, type Translations, unary } from './calls.ts';

const countEncodedItems = listEntryCounter('manifest.v1.ChangeSourceRequest');

/** The methods of the service `manifest.v1.Sources`. */
export const sourceMethods: Translations = {
  OpenSource: plain(operations.openSource),
  ChangeSource: {
    ...plain(operations.changeSource),
    limitBytes: maxChangeRequestBytes,
    // The items are counted before decoding, because a message of this size can have 500,000 empty ones.
    check: (message: Buffer) => checkItemCount(countEncodedItems(message)),
  },
  DeleteSource: plain(operations.deleteSource),
  ListSources: {
    ...unary<ListSourcesRequest>(operations.sources, async ({ consistency }, call) => {
      const freshness = { consistency: parseConsistency(consistency) };
      return toListSourcesResponse(await call.run(operations.sources, undefined, freshness));
    }),
    hasNoFilter: true,
  },
};
