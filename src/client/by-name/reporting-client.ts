/** Connects reporters with a client, which gives them their name and sends their reports. */

import type { CallingService } from '../../shared/model/causes/call-reports.ts';
import { withId } from '../calls/arguments.ts';
import { type Facilities, systemFacilities } from '../calls/facilities.ts';
import type { RegistryCalls } from '../calls/registry-calls.ts';
import type { OwnCaller } from '../discovery/own-caller.ts';
import { Reporter } from './reporter.ts';

export interface ReportingClient {
  readonly calls: RegistryCalls;
  readonly caller: OwnCaller;
  /** The instance that the client has registered last. A permanent instance stands for another program. */
  instance?: CallingService;
  /** The reporters, by the option `reportAs`. */
  readonly reporters: Map<string | undefined, Reporter>;
}

/** Maps each client, and each view that it has returned, to what its call reports need. */
export const reportingClients = new WeakMap<object, ReportingClient>();

const afterInBackground: Facilities['after'] = (delayMs, callback) => {
  const timer = setTimeout(callback, delayMs);
  // The timer of a browser is a number.
  Object(timer).unref?.();
  return () => clearTimeout(timer);
};

export function reporterOf(source: object, name: string | false | undefined): Reporter | undefined {
  const reporting = reportingClients.get(source);
  if (!reporting || name === false) return undefined;
  const reporter = reporting.reporters.get(name) ?? newReporter(reporting, name);
  reporting.reporters.set(name, reporter);
  return reporter;
}

function newReporter(reporting: ReportingClient, name: string | undefined): Reporter {
  const { calls, caller } = reporting;
  const { facilities } = calls;
  const named = name ? withId({ name, environment: caller.environment }, facilities) : undefined;
  return new Reporter({
    facilities: facilities === systemFacilities ? { ...facilities, after: afterInBackground } : facilities,
    caller: () => callingServiceOf(reporting, named),
    send: (report) => calls.reportCalls(report),
  });
}

/** @param named stands for the option `reportAs` */
export function callingServiceOf(
  { instance, caller }: ReportingClient,
  named?: CallingService,
): CallingService | undefined {
  const calling = named && named.name !== instance?.name ? named : instance;
  // A host agent gives its environment to the registrations and the lookups that name none.
  const environment = calling?.environment ?? caller.toldEnvironment;
  return calling && environment !== calling.environment ? { ...calling, environment } : calling;
}
