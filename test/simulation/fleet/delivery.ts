/** Turns the truth into the outcome of an attempt, as the network and the servers of the fleet do. */

import type { Outcome } from '../../../src/client/by-name/outcomes.ts';
import type { Environment } from '../../../src/model/records.ts';
import { servedAs } from '../../../src/model/served-as.ts';
import { refusals, type Truth } from './truth.ts';

export interface Delivery {
  readonly outcome: Outcome;
  /** Whether nothing comes back, so that the caller waits for its time limit. */
  readonly isSilent?: boolean;
  /** The label of the service whose program gets the request. */
  readonly arrivesAt?: string;
}

/** @param mark the value of the request's header `Manifest-Service` */
export function deliver(truth: Truth, fromHost: string, address: string, mark: string | undefined): Delivery {
  const { place, leftMs } = truth.at(address);
  if (truth.isWalled(fromHost) || !place || leftMs < Infinity || place.has('power'))
    return { outcome: 'connection', isSilent: true };
  const { stranger, service } = place;
  if (stranger) return refuses(stranger, mark) ? { outcome: 'misdirected' } : { outcome: 200, arrivesAt: stranger };
  const hidden = place.hiddenFault?.kind;
  const arrivesAt = service.label;
  if (place.has('hung') || hidden === 'hung-in-wrapper') return { outcome: 'timeout', isSilent: true, arrivesAt };
  if (place.has(...refusals) || hidden === 'wrong-port') return { outcome: 'connection' };
  if (service.usesServe && refuses(service.label, mark)) return { outcome: 'misdirected' };
  if (hidden) return { outcome: hidden === 'reset' ? hidden : Number(hidden), arrivesAt };
  return { outcome: place.answers ? 200 : 503, arrivesAt };
}

/** Returns whether `serve` refuses a request in the service with this label. */
function refuses(label: string, mark: string | undefined): boolean {
  const [name = '', environment] = label.split('.');
  return mark !== undefined && mark !== servedAs(name, environment as Environment | undefined);
}
