/** This file declares the endpoints of sources. */

import { sourceName } from '../../../../shared/model/validation/source-requests.ts';
import { maxItemsPerChange } from '../../../../shared/replicated/sources/sources.ts';
import { operations } from '../../operations.ts';
import { type ApiEndpoint, type OwnParameter, responding } from './endpoint.ts';

const ofSources = { group: 'Sources', prefixes: ['/v1', ''] } as const satisfies Partial<ApiEndpoint>;

const name: OwnParameter = {
  in: 'path',
  name: 'name',
  schema: sourceName,
  description: 'Name of the source. A named token needs the right for this source.',
  example: 'prod-a',
};

const ofSource = { ...ofSources, path: '/sources/{name}', ownParameters: [name] } as const;

export const openSource = {
  ...ofSource,
  id: 'openSource',
  operation: operations.openSource,
  method: 'PUT',
  summary: 'Open a source',
  description:
    'Creates the source or takes it over. If the response has no lease_id, another process holds the source, so repeat the request every few seconds. After each opening, list the instances with the filter source, and send the differences.',
  body: {
    schema: 'SourceOpening',
    required: true,
    example: { kind: 'kubernetes', holder: 'sync on host-1', holder_id: '7c9e6679-7425-40de-944b-e07fc1f90ae7' },
  },
  responses: responding('The source, and your lease if you hold it.', 'OpenedSource'),
  errors: ['not_found', 'rate_limit_exceeded', 'source_conflict'],
} as const satisfies ApiEndpoint;

export const changeSource = {
  ...ofSource,
  id: 'changeSource',
  operation: operations.changeSource,
  method: 'POST',
  path: '/sources/{name}/changes',
  summary: 'Change the instances of a source',
  description: `Puts, removes and doubts at most ${maxItemsPerChange} instances, and renews the lease. Send a change after each third of takeover_after, even if it is empty. An item that is invalid, forbidden or over a quota is reported in refused, and the other items take effect. After lease_mismatch, open the source again.`,
  body: {
    schema: 'SourceChange',
    required: true,
    example: {
      lease_id: 1042,
      put: [
        { name: 'billing', id: 'prod-a-billing-1', version: '1.0.0', interfaces: { REST: 'http://10.1.0.7:8080' } },
      ],
      in_sync: true,
    },
  },
  responses: responding('The change has taken effect, except for the refused items.', 'SourceChangeResult'),
  errors: ['not_found', 'lease_mismatch'],
} as const satisfies ApiEndpoint;

export const deleteSource = {
  ...ofSource,
  id: 'deleteSource',
  operation: operations.deleteSource,
  method: 'DELETE',
  summary: 'Delete a source',
  description: 'Removes the source and all its instances. Stop its holder first, or the response is 409.',
  headers: ['Idempotency-Key'],
  responses: responding('The source is deleted.', 'SourceDeletion'),
  errors: ['not_found', 'source_conflict'],
} as const satisfies ApiEndpoint;

export const listSources = {
  ...ofSources,
  id: 'listSources',
  operation: operations.sources,
  method: 'GET',
  path: '/sources',
  summary: 'List the sources',
  description: 'Returns each source with its holder, its number of instances and its age.',
  query: ['consistency'],
  responses: responding('All sources.', 'Sources', ['X-Manifest-Staleness-Ms']),
  errors: ['not_found'],
} as const satisfies ApiEndpoint;
