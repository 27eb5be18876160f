/** States how many calls have failed. Each call counts once, and a share names the callers and instances that it covers. */

import { counted, formatList } from '../../../shared/base/text/formats.ts';
import { type CallFailure, callFailures, type StoredCallReport } from '../../../shared/model/causes/call-reports.ts';
import { instanceLabel, isGeneratedId } from '../../../shared/replicated/nodes/instance-names.ts';
import type { Environment } from '../../../shared/replicated/records.ts';
import { assumedEnvironment } from '../../../shared/replicated/records.ts';
import type { ReadonlyCatalog } from '../../../state/registry/catalog/catalog.ts';
import { covering, sizeAmong } from '../subject.ts';
import { distinct, listOf } from '../why/sentences.ts';
import type { CallRecords } from './call-past.ts';
import { callerKeyOf, environmentOfCaller } from './calls.ts';

export type Reports = readonly StoredCallReport[];

const outcomes: Readonly<Partial<Record<CallFailure, string>>> = {
  connection: 'got no connection',
  certificate: 'failed at the TLS certificate',
  reset: 'lost the connection',
  timeout: 'timed out',
};

/** Returns a clause such as "41 of 41 calls from portal and shop to billing-1 got 503". */
export function describeShare(catalog: ReadonlyCatalog, all: Reports, called: string): string {
  const callers = [...Map.groupBy(all, ({ caller }) => caller.name)].sort(([one], [other]) => (one < other ? -1 : 1));
  const names = callers.map(([name, own]) => nameReporters(catalog, name, own));
  return `${formatShare(all)} from ${listOf(names)} to ${called} ${nameFailures(all)}`;
}

/** A call counts at the instance of its first attempt. Only attempts are known if a caller is older, or only retries failed. */
export function countCalls(all: Reports): { failed: number; total: number; noun: 'call' | 'attempt' } {
  const failed = sumOf(all, 'first_failures');
  return failed > 0 && all.every(({ first_attempts }) => first_attempts !== undefined)
    ? { failed, total: sumOf(all, 'first_attempts'), noun: 'call' }
    : { failed: sumOf(all, 'failures'), total: sumOf(all, 'calls'), noun: 'attempt' };
}

export function formatShare(all: Reports): string {
  const { failed, total, noun } = countCalls(all);
  return `${failed} of ${counted(total, noun)}`;
}

export function nameFailures(all: Reports): string {
  const kinds = callFailures.filter((kind) => all.some(({ failure }) => failure === kind));
  const others = all.some(({ mixed_failures }) => mixed_failures) ? ['failed otherwise'] : [];
  return formatList([...kinds.map((kind) => outcomes[kind] ?? `got ${kind}`), ...others], { word: 'or' }) || 'failed';
}

/** Returns what the same callers have reported about the listed instances of the service at which all calls have worked. */
export function findWorkingCalls({ calls, catalog }: CallRecords, failing: Reports): StoredCallReport[] {
  return [...Map.groupBy(failing, callerKeyOf).values()].flatMap((own) => {
    const { caller, name: called, calledIn } = own[0] as StoredCallReport;
    const fromMs = Math.min(...own.map(({ reportedMs }) => reportedMs));
    // The later calls to a failing instance belong to another period than its failures.
    const failingIds = new Set(own.map(({ id }) => id));
    return [...(calls?.callReports.from(caller) ?? [])].flatMap((each) => {
      if (each.name !== called || each.calledIn !== calledIn || each.reportedMs < fromMs) return [];
      const { name, id, failures, laterAttempts = 0, laterFirstAttempts } = each;
      if (failingIds.has(id)) return [];
      const counts = failures > 0 && { calls: laterAttempts, first_attempts: laterFirstAttempts };
      const working = { ...each, ...counts, failures: 0, first_failures: 0, failure: undefined, mixed_failures: false };
      return working.calls > 0 && catalog.headerOf(name, id) ? working : [];
    });
  });
}

/** A process whose calls work reports nothing. So a share names a service only if all of its instances have reported. */
function nameReporters(catalog: ReadonlyCatalog, name: string, own: Reports): string {
  const service = catalog.service(name);
  const ids = distinct(own.map(({ caller }) => caller.id));
  const listed = ids.filter((id) => service?.headerOf(id));
  const environments = distinct(own.map((each) => environmentOfCaller(catalog, each) ?? ''));
  const sizes = environments.map((environment) =>
    sizeAmong(service, covering((environment || assumedEnvironment) as Environment)),
  );
  // A process that has restarted under an id that is not listed must not count twice.
  const covered = listed.length || distinct(own.map(({ address }) => address)).length;
  if (covered >= sizes.reduce((sum, size) => sum + size)) return name;
  if (ids.length === 1 && listed[0]) return labelIn(catalog, { name, id: listed[0] });
  return `${ids.length} ${ids.length === 1 ? 'process' : 'processes'} of ${name}`;
}

export const sumOf = (all: Reports, field: 'calls' | 'failures' | 'unsent' | `first_${'attempts' | 'failures'}`) =>
  all.reduce((total, each) => total + (each[field] ?? 0), 0);

export function labelIn(catalog: ReadonlyCatalog, { name, id }: Pick<StoredCallReport, 'name' | 'id'>): string {
  const instance = catalog.find(name, id);
  if (instance) return instanceLabel(instance.registration);
  return isGeneratedId(id) ? `an earlier instance of ${name}` : id;
}
