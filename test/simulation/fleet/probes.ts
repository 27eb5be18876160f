/** Turns the truth into the results of probes. */

import { checkPace } from './bounds.ts';
import { type Place, refusals, type Truth } from './truth.ts';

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

function noted(place: Place | undefined, probed: Probed): Probed {
  place?.noteProbe(probed.result.status === 'critical');
  return probed;
}

export function probeOnHost(place: Place | undefined): Probed {
  return noted(place, responseOf(place));
}

function responseOf(place: Place | undefined): Probed {
  if (place?.stranger) return atOnce('critical', 'HTTP 404');
  if (!place || place.has(...refusals)) return atOnce('critical', 'connection refused');
  if (place.has('hung', 'probe')) return timeout;
  if (!place.answers) return atOnce('critical', 'HTTP 503');
  return place.has('warning') ? atOnce('warning', 'HTTP 429') : atOnce('passing', 'HTTP 200');
}

/** The kernel accepts a connection even for a process that hangs. */
export function connectOnHost(place: Place | undefined): Probed {
  return noted(place, !place || place.has(...refusals) ? responseOf(place) : atOnce('passing', 'Connected'));
}

export function probeFromMember(truth: Truth, address: string): Probed {
  const { place, leftMs } = truth.at(address);
  return noted(place, leftMs < Infinity || place?.has('cut', 'power') ? unreached : responseOf(place));
}
