/** The values that may differ between any two releases. Each must still be present, and must have the same type. */

import { version } from '../../../src/shared/base/runtime/version.ts';
import { latestReleasedVersion } from '../../harness/released-programs.ts';
import { processPatienceMs } from '../../harness/wait-for.ts';
import { type Difference, fits, type Pattern } from './differences.ts';

const areTexts = ({ released, built }: Difference): boolean =>
  typeof released === 'string' && typeof built === 'string';

const areClose = ({ released, built }: Difference): boolean =>
  Math.abs(Number(released) - Number(built)) < processPatienceMs;

const ofMembers = /GET \/(cluster|health)$|Cluster\/(Status|Health)$|^command status|\/operator\/|cluster_status/;

const varying: readonly Pattern[] = [
  {
    reason: 'the sentences of reports and errors, which are for people',
    path: /\.(summary|shortage|advice|text|message|details|grpc-message)$/,
    when: areTexts,
  },
  { reason: 'the sentences of a report', title: /^MCP cluster_status/, path: /\.(facts|service_notes)$/ },
  {
    reason: "the member's own version",
    path: /./,
    when: ({ released, built }) => released === latestReleasedVersion && built === version,
  },
  { reason: 'the feature level of the release', path: /\.feature_level$/ },
  { reason: 'the time and the id of a request', path: /^headers\.(date|x-request-id)$|\.request_id$/ },
  { reason: 'the random identity of the cluster, in a refusal', path: /\.details\.cluster_identity$/ },
  { reason: 'added fields make a body longer', path: /^headers\.content-length$/ },
  {
    reason: 'the checksum of a body, after its revision',
    path: /^headers\.etag$/,
    when: ({ released, built }) =>
      new Set([released, built].map((tag) => String(tag).replace(/[\w-]+"$/, ''))).size === 1,
  },
  {
    reason: 'the age of a copy',
    path: /^headers\.x-(manifest-staleness-ms|consul-lastcontact)$|^body\.LastContact$|\.copy_age(_seconds)?$/,
  },
  { reason: 'the age of a source', path: /\.sources\[\]\.age$/ },
  { reason: 'the age of the source that a request names', title: /source/i, path: /^body(\.source)?\.age$/ },
  { reason: 'the time that a lease has left', path: /\.ask_again_ms\[\]$/, when: areClose },
  { reason: 'the random id of an invitation', title: /invit/i, path: /^body(\.invitations\[\])?\.id$/ },
  {
    reason: "a member's random identity, its age, its measurements and the length of its log",
    title: ofMembers,
    path: /\.(cluster_identity|uptime(_seconds)?|figures\.\w+|(commit|applied)_index|state\.hash|Servers\[\]\.LastIndex)$/,
  },
  {
    reason: 'the measurements of each second',
    title: /\/figures$/i,
    path: /(_per_second|_ms|_bytes|\.watchers|\.log_entries)$/,
  },
  {
    reason: 'released-packages/ compares the names in the description of the API, and opens the backups',
    title: /GET \/(openapi\.json|docs|snapshot)$/,
    path: /^body$/,
  },
];

/** The member counts itself under its own version. */
function isOwnCount({ path, released, built }: Difference): boolean {
  const change = Number(built ?? 0) - Number(released ?? 0);
  return (
    change !== 0 && path.endsWith(`.version_counts.${change === 1 ? version : change === -1 && latestReleasedVersion}`)
  );
}

export function isVarying(difference: Difference): boolean {
  const hasSameType = typeof difference.released === typeof difference.built;
  return isOwnCount(difference) || (hasSameType && varying.some((each) => fits(each, difference)));
}
