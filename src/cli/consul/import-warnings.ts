/** This file summarises the outcomes of an import. The formats JSON and YAML have the warnings of each instance. */

import { formatList } from '../../shared/base/text/formats.ts';
import { deregisteredWarning, type ImportOutcome, movedWarning, unprobedWarning } from './copy-instances.ts';
import { namesText } from './leftovers.ts';

/** A warning names at most this many instances or checks. */
const maxNamed = 5;

/** @param sources for each outcome, the source that already has its instance */
export function* warningsAbout(
  outcomes: readonly ImportOutcome[],
  sources: readonly (string | undefined)[],
  { validFor, dryRun }: { readonly validFor: string; readonly dryRun?: boolean },
): Generator<string> {
  if (outcomes.length === 0)
    yield 'Consul shows no services. It hides the services that CONSUL_HTTP_TOKEN must not read.';
  const bySource = Map.groupBy([...outcomes.entries()], ([at]) => sources[at]);
  for (const [source, skipped] of bySource) {
    if (source === undefined) continue;
    const ids = skipped.map(([, { id }]) => id);
    yield `The import skips the instances that the source ${source} already has ${namesText(ids)}.`;
  }
  const own = bySource.get(undefined)?.map(([, outcome]) => outcome) ?? [];
  const notCopied = own.filter(({ result }) => result !== 'copied');
  for (const [reason, alike] of Map.groupBy(notCopied, ({ warnings }) => warnings.join(' ')))
    yield aboutOmitted(alike, reason);
  yield* aboutUnprobed(own);
  if (own.some(({ status_only }) => status_only.length > 0)) {
    yield `A copied status becomes critical after ${validFor}, unless you repeat the import.`;
  }
  if (!own.some(({ probed }) => probed.length > 0)) return;
  yield "Consul does not show the headers, TLS options, thresholds and removal times of an agent's checks, so they are not copied. If Consul shows no interval, the copy has 10 s.";
  if (dryRun) yield 'A dry run does not find out whether members may probe the targets: see docs/checks.md#targets.';
}

function aboutOmitted(outcomes: readonly ImportOutcome[], reason: string): string {
  const ids = namesText(outcomes.map(({ id }) => id));
  const overwrite = 'With --no-keys, that option changes no key.';
  if (reason === movedWarning)
    return `The import skips the instances that are registered in Manifest ${ids}. To let one follow Consul instead, deregister it, and add --overwrite. ${overwrite}`;
  if (reason === deregisteredWarning)
    return `The import skips the instances that were deregistered in Manifest ${ids}. To copy them again, add --overwrite. ${overwrite}`;
  const places = outcomes.map(({ id, node }) => `${id} on ${node}`);
  return `${formatList(places, { most: maxNamed })}: ${reason}`;
}

/** Returns one warning for each kind of reason. Reasons that differ only in their addresses are of one kind. */
function aboutUnprobed(outcomes: readonly ImportOutcome[]): string[] {
  const checks = outcomes.flatMap(({ id, node, status_only, warnings }) =>
    status_only.map((check, at) => ({
      place: `${check} of ${id} on ${node}`,
      reason: warnings[at]?.slice(unprobedWarning(check, '').length) ?? '',
    })),
  );
  return [...Map.groupBy(checks, ({ reason }) => reason.replace(/\S*(\d|\w[.:]\w)\S*/g, '')).values()].map((alike) => {
    const [{ reason } = { reason: '' }] = alike;
    const places = formatList(
      alike.map(({ place }) => place),
      { most: maxNamed },
    );
    const isExample = alike.some((each) => each.reason !== reason);
    return unprobedWarning(places, isExample ? `The first has this reason: ${reason}` : reason);
  });
}
