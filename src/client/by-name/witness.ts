/** Connects reporters with a client, which gives them their name and sends their reports. */

import type { Caller } from '../../model/causes/call-reports.ts';
import type { Environment } from '../../model/records.ts';
import { withId } from '../calls/arguments.ts';
import { type Facilities, systemFacilities } from '../calls/facilities.ts';
import type { RegistryCalls } from '../calls/registry-calls.ts';
import { Reporter } from './reporter.ts';

export interface Witness {
  readonly calls: RegistryCalls;
  readonly environment: Environment | undefined;
  /** The instance that the client has registered last. A permanent instance stands for another program. */
  instance?: Caller;
  /** The reporters, by the option `reportAs`. */
  readonly reporters: Map<string | undefined, Reporter>;
}

/** The witness of each client, and of each view that a client has returned. */
export const witnesses = new WeakMap<object, Witness>();

const afterInBackground: Facilities['after'] = (delayMs, callback) => {
  const timer = setTimeout(callback, delayMs);
  // The timer of a browser is a number.
  Object(timer).unref?.();
  return () => clearTimeout(timer);
};

export function reporterOf(source: object, name: string | false | undefined): Reporter | undefined {
  const witness = witnesses.get(source);
  if (!witness || name === false) return undefined;
  const reporter = witness.reporters.get(name) ?? newReporter(witness, name);
  witness.reporters.set(name, reporter);
  return reporter;
}

function newReporter(witness: Witness, name: string | undefined): Reporter {
  const { calls, environment } = witness;
  const { facilities } = calls;
  const named = name ? withId({ name, environment }, facilities) : undefined;
  return new Reporter({
    facilities: facilities === systemFacilities ? { ...facilities, after: afterInBackground } : facilities,
    caller: () => (named && name !== witness.instance?.name ? named : witness.instance),
    send: (report) => calls.reportCalls(report),
  });
}
