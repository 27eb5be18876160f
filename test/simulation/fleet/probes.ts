/** Turns the truth into the results of probes. */

import { checkPace } from './bounds.ts';
import type { Place, Truth } from './truth.ts';

export interface Probed {
  readonly afterMs: number;
  readonly result: { readonly status: 'passing' | 'warning' | 'critical'; readonly output: string };
}

const timeout: Probed = { afterMs: checkPace.timeout * 1_000, result: { status: 'critical', output: 'timed out' } };
const unreached: Probed = {
  ...timeout,
  result: { status: 'critical', output: `No connection within ${checkPace.timeout} s` },
};

const atOnce = (status: Probed['result']['status'], output: string): Probed => ({
  afterMs: 1,
  result: { status, output },
});

export function probeOnHost(place: Place | undefined): Probed {
  if (!place || place.has('crashed', 'killed', 'stopped', 'starting')) return atOnce('critical', 'connection refused');
  if (place.has('hung', 'probe')) return timeout;
  if (!place.answers) return atOnce('critical', 'HTTP 503');
  return place.has('warning') ? atOnce('warning', 'HTTP 429') : atOnce('passing', 'HTTP 200');
}

export function probeFromMember(truth: Truth, address: string): Probed {
  const { place, leftMs } = truth.at(address);
  return leftMs < Infinity || place?.has('cut', 'power') ? unreached : probeOnHost(place);
}
