/** Turns the result of the scenario `regions` into the tables of scripts/bench/RESULTS.md. */
import { markdownTable } from '../../docs/markdown.ts';
import { regionCases } from '../regions/cases.ts';
import type { Measured } from '../scenario.ts';
import { digits } from './table.ts';

const mib = 2 ** 20;

/** @throws Error if the result lacks the figure */
function figureOf({ rows }: Measured, name: string, key: string): number {
  const value = rows.find((row) => row.case === name)?.values[key];
  if (typeof value === 'number') return value;
  throw new Error(`The result of the scenario regions has no figure ${key} for "${name}".`);
}

const whole = (value: number): string => Math.ceil(value).toLocaleString('en-US');

export function regionCosts(measured: Measured): string {
  const { firstCopy, singleChanges, manyChanges, idle, waiting, unknown, returning, lookups } = regionCases;
  const cells = (name: string, ...keys: string[]) => keys.map((key) => digits(figureOf(measured, name, key)));
  const costs = ['linkBytes', 'memberCpuMicros', 'followerCpuMicros'];
  const [seconds, [member, follower, quota]] = [
    digits(figureOf(measured, firstCopy, 'tookMs') / 1_000),
    ['memberBytes', 'followerBytes', 'quotaBytes'].map((key) => whole(figureOf(measured, firstCopy, key))),
  ];
  const lookupRows = measured.rows.filter((row) => row.case === lookups);
  const lookupKeys = ['operationsPerSecond', 'ratio', 'spread', 'p50Ms', 'p99Ms', 'serverCpuMicros'];
  const cellOf = (value: number | string | null | undefined) =>
    typeof value === 'number' ? digits(value) : (value ?? '');
  return [
    measured.method,
    'A single change is timed from the request to the peer region until a local watch has the event. The target is one round trip plus 200 ms.',
    markdownTable([
      ['p50, ms', 'p99, ms', 'maximum, ms', 'target, ms'],
      cells(singleChanges, 'p50Ms', 'p99Ms', 'worstMs', 'targetMs'),
    ]),
    'Two clusters with the same local instances take turns in serving linearizable lookups over REST. Only one of them has the copies.',
    markdownTable([
      ['local lookups', 'ops/s', 'ratio', 'spread', 'p50, ms', 'p99, ms', 'CPU per op, µs'],
      ...lookupRows.map(({ operation, values }) => [operation, ...lookupKeys.map((key) => cellOf(values[key]))]),
    ]),
    `The first copy took ${seconds} s from the start of the sync. For each copy, the resident memory grew by ${member} bytes in a member and by ${follower} bytes in the sync. A copy counted ${quota} bytes towards \`max-state-bytes\`. The CPU times below include the work that an idle process does meanwhile.`,
    markdownTable([
      ['cost of', 'bytes on the link', 'CPU of one member, µs', 'CPU of the sync, µs'],
      ['one instance in the first copy', ...cells(firstCopy, ...costs)],
      ['a single change', ...cells(singleChanges, ...costs)],
      ['one of many changes at once', ...cells(manyChanges, ...costs)],
      ['one second without changes', ...cells(idle, ...costs)],
    ]),
    'Then the link drops all data until every copy is `unknown`, and works again.',
    markdownTable([
      ['phase', 'time, ms', 'local heartbeat p50, ms', 'slowest local heartbeat, ms'],
      ['from the cut to the first unknown copy', ...cells(waiting, 'tookMs', 'p50Ms', 'worstMs')],
      ['from then until all copies are unknown', ...cells(unknown, 'tookMs', 'p50Ms', 'worstMs')],
      ['from the return of the link until all copies are up', ...cells(returning, 'tookMs', 'p50Ms', 'worstMs')],
    ]),
  ].join('\n\n');
}

const peerRegions = 9;
const instancesOfRegion = 100_000;
const changesPerSecond = 10;

/** Returns the smallest quota under which all copies fit (docs/limits.md). */
const quotaFor = (local: number, copies: number): number => Math.max(2 * copies, ((local + copies) * 4) / 3);

/** @param run the build and the date of the measurement */
export function regionSizing(measured: Measured, run: string): string {
  const first = (key: string) => figureOf(measured, regionCases.firstCopy, key);
  const change = (key: string) => figureOf(measured, regionCases.singleChanges, key);
  const columnOf = (share: number): Record<string, string> => {
    const ofOnePeer = share * instancesOfRegion;
    const copies = peerRegions * ofOnePeer;
    const quota = quotaFor(instancesOfRegion, copies);
    const quotaMib = (quota * first('quotaBytes')) / mib;
    const changes = share * changesPerSecond;
    return {
      '`max-instances`, at least': whole(quota),
      '`--max-old-space-size` that gives enough `max-state-bytes`': whole(Math.ceil((4 * quotaMib + 64) / 256) * 256),
      'resident memory of one sync, MiB': whole(
        (first('emptyFollowerBytes') + ofOnePeer * first('followerBytes')) / mib,
      ),
      'cores of a member for the changes of all copies': digits(
        (peerRegions * changes * change('memberCpuMicros')) / 1e6,
      ),
    };
  };
  const [all, tenth] = [columnOf(1), columnOf(0.1)];
  return [
    `These figures are calculated from the measured costs of one peer region with ${whole(first('instances'))} instances (build ${run}). They assume that each region has ${changesPerSecond} changes a second.`,
    markdownTable([
      ['in each region', 'all services are copied', 'a tenth of the instances is copied'],
      ...Object.entries(all).map(([title, value]) => [title, value, tenth[title] ?? '']),
    ]),
  ].join('\n\n');
}
