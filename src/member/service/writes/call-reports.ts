/** Decides what a member keeps of a caller's report. It reads only the member's own state, so it needs no leader. */

import type { CallReportStore } from '../../../projections/history/call-report-store.ts';
import { reaches, type Sharing } from '../../../projections/views/reach.ts';
import { formatList } from '../../../shared/base/text/formats.ts';
import { refusalOutsideNode } from '../../../shared/model/access/node-errors.ts';
import type { CallingService, InstanceCalls } from '../../../shared/model/causes/call-reports.ts';
import { outsideEnvironments } from '../../../shared/model/environment-errors.ts';
import type { ServedOptions } from '../../../shared/model/service.ts';
import { parseCallReport } from '../../../shared/model/validation/call-report-request.ts';
import { coversEnvironment, crossingOf } from '../../../shared/replicated/access/environments.ts';
import { owningNodeOf } from '../../../shared/replicated/access/node-limits.ts';
import { isPreview } from '../../../shared/replicated/environment-names.ts';
import { RegistryError } from '../../../shared/replicated/errors.ts';
import { unpackRegistration } from '../../../shared/replicated/instance-header.ts';
import type { InstanceKey } from '../../../shared/replicated/queries/catalog-queries.ts';
import type { MemberContext } from '../../context/member-context.ts';
import { sharingOf } from '../reach-fields.ts';

type State = MemberContext['state'];

/** @throws RegistryError if the report is invalid, or if the token may not speak for its caller */
export function noteCallReport(
  context: MemberContext,
  callReports: CallReportStore,
  input: unknown,
  options: ServedOptions,
): void {
  const { state, facilities } = context;
  const { caller, instances } = parseCallReport(input);
  checkCaller(state, caller, options);
  const known = instances.flatMap((calls) => {
    const key = reachedInstance(state, sharingOf(context), caller, calls);
    if (key) return { ...calls, name: key.name, id: key.id };
    const called = state.catalog.headerOf(calls.name, calls.id)?.registration;
    return called && caller.environment ? { ...calls, name: called.name, id: called.id, isCrossing: true } : [];
  });
  const { source, client = '', sender = '' } = options;
  const behindProxy = source?.isProxy ? sender.split(/[ ,]/).at(-1) : '';
  const reporter = { client: copyOf(client), sender: copyOf(behindProxy) };
  callReports.add({ caller, instances: known }, copyOf(source?.address ?? client), facilities.clock.wallMs(), reporter);
}

/** A part of a header would keep the whole header in memory. */
function copyOf(address = ''): string {
  return Buffer.from(address.slice(0, 64)).toString();
}

function checkCaller({ catalog }: State, caller: CallingService, { environments, onNode }: ServedOptions): void {
  if (environments && !coversEnvironment(environments, caller.environment)) {
    const message = `This token may report only for callers in ${formatList(environments, { word: 'or' })}. Set the environment of the caller, or use another token.`;
    throw new RegistryError('forbidden', message, { field: 'caller.environment' });
  }
  const listed = catalog.headerOf(caller.name, caller.id)?.registration;
  if (!listed) return;
  const crossing = environments && crossingOf(environments, listed);
  if (crossing) throw outsideEnvironments(caller, crossing, environments);
  const refusal = onNode?.isOfToken && refusalOutsideNode(onNode, 'instance', owningNodeOf(unpackRegistration(listed)));
  if (refusal) throw refusal;
}

/**
 * Returns the member's own names of an instance, if it is listed or has a tombstone, and if the caller reaches it. Calls
 * between a preview and the outside cross a boundary too, because a broken preview must raise no alarm about other environments.
 */
function reachedInstance(
  state: State,
  sharing: Sharing,
  caller: CallingService,
  { name, id }: InstanceCalls,
): InstanceKey | undefined {
  const service = state.catalog.service(name);
  const listed = service?.headerOf(id)?.registration;
  const tombstone = listed ? undefined : state.tombstone(name, id);
  const placed = listed ?? tombstone?.drain ?? tombstone?.kept;
  const { environment } = caller;
  const own = state.catalog.headerOf(caller.name, caller.id)?.registration.metadata.environment;
  const ends = [own ?? environment, placed?.metadata.environment];
  if (ends.some(isPreview) && ends[0] !== ends[1]) return undefined;
  if (environment === undefined) return listed ?? tombstone;
  if (placed) {
    const facts = { catalog: state.catalog, rosters: state.rosters, sharing };
    const registration = listed ?? { name, metadata: placed.metadata };
    return reaches(facts, environment, { registration }) ? (listed ?? tombstone) : undefined;
  }
  // Most tombstones have no environment. They count only if the service runs in no other environment.
  return service?.environments.some((other) => other !== environment && !isPreview(other)) ? undefined : tombstone;
}
