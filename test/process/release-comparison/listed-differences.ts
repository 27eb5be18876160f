/**
 * The intended differences from the latest release. An entry may only be an addition, a corrected wrong result, a closed
 * security hole or the replaced sentences of a report. A difference that breaks a working program is a fault, and must not be listed.
 * Empty both lists after a release.
 */

import type { Pattern } from './differences.ts';

/** The titles of the routes and RPCs that the release lacks. They get no requests. */
export const addedRoutes: readonly string[] = [];

const textOf = (value: unknown): string => JSON.stringify(value) ?? '';

/** Returns whether a response has two verdicts on production, one of them for the instances without a label. */
function hasSplitVerdict(value: unknown): boolean {
  if (typeof value !== 'object' || value === null) return false;
  const { others, environment } = value as { others?: { environment?: string }[]; environment?: string };
  const judged = others ? [environment, ...others.map((each) => each.environment)] : [];
  return (judged.includes(undefined) && judged.includes('production')) || Object.values(value).some(hasSplitVerdict);
}

const oneVerdict =
  "The release judged production's instances with and without the label apart, although both get its calls.";

export const listedDifferences: readonly Pattern[] = [
  {
    path: /^body\b/,
    when: ({ responses }) => hasSplitVerdict(responses?.released),
    reason: oneVerdict,
  },
  {
    title:
      /GET \/(overview|metrics\/services)$|GetOverview$|^command status|^MCP (list_services|what_breaks|cluster_status)/,
    path: /problems|service_notes|manifest_service_verdict|^body\.(instances_up|services\[\]\.\w+)$/,
    reason: `${oneVerdict} These summaries count or list the verdicts.`,
  },
  {
    title: /GET \/why\b|\/Why$|^MCP why/,
    path: /\.changes\[\+\]$/,
    reason: `${oneVerdict} It also omitted the changes of the other part.`,
  },
  {
    path: /\.verdict\./,
    when: ({ request }) => /environment\W+production/.test(request),
    reason: `${oneVerdict} A report on production showed only one of the two.`,
  },
  {
    path: /\.caller$/,
    when: ({ released, built }) => released === `prefers:${built}`,
    reason: 'The release let the only environment of a token fall back to production.',
  },
  {
    path: /^headers\.x-manifest-visibility$|\.visibility$/,
    when: ({ built }) => typeof built === 'string',
    reason: 'The release did not make a view read the state again when its next token had another environment.',
  },
  {
    title: /Registry\/GetService$/,
    path: /^body\.instances$/,
    when: ({ released, built }) =>
      Array.isArray(released) &&
      ((built ?? []) as { id: string }[]).every(({ id }) => released.some((each) => each.id === id)),
    reason: "The release also returned the instances outside the caller's environment.",
  },
  {
    title: /^Consul GET \/(health\/service|query)\//,
    path: /^headers\.x-consul-index$|^body\.Index$/,
    when: ({ request }) => /\bdc=/.test(request),
    reason: "The index of a peer region's service now follows each change of the local environments that have it.",
  },
  {
    title: /^MCP registry/,
    path: /^body\.error$/,
    when: ({ released }) => textOf(released).includes('production claims it'),
    reason: 'The error now says that production keeps the name, and how to release it.',
  },
];
