/** Turns the truth into the outcome of an attempt, as the network and the servers of the fleet do. */

import type { Outcome } from '../../../src/client/by-name/outcomes.ts';
import { servedAs } from '../../../src/shared/model/served-as.ts';
import type { Environment } from '../../../src/shared/replicated/records.ts';
import type { SimulatedRandom } from '../random.ts';
import { type HiddenFault, refusals, type Truth } from './truth.ts';

export interface Delivery {
  readonly outcome: Outcome;
  /** Whether nothing comes back, so that the caller waits for its time limit. */
  readonly isSilent?: boolean;
  /** The label of the service whose program gets the request. */
  readonly arrivesAt?: string;
}

export interface Request {
  readonly fromHost: string;
  readonly address: string;
  /** The value of the header `Manifest-Service`. */
  readonly mark: string | undefined;
  /** Whether every instance answers 500 to its URL. */
  readonly isBad: boolean;
}

const outcomes = {
  500: 500,
  502: 502,
  503: 503,
  database: 500,
  provider: 502,
  reset: 'reset',
} as const satisfies Partial<Record<HiddenFault['kind'], Outcome>>;

export function deliver(truth: Truth, { fromHost, address, mark, isBad }: Request, random: SimulatedRandom): Delivery {
  if (truth.lacksFiles(fromHost)) return { outcome: 'descriptors' };
  const { place, leftMs } = truth.at(address);
  if (!place || truth.isWalled(fromHost, place.service) || leftMs < Infinity || place.has('power'))
    return { outcome: 'connection', isSilent: true };
  const { stranger, service } = place;
  if (stranger) return refuses(stranger, mark) ? { outcome: 'misdirected' } : { outcome: 200, arrivesAt: stranger };
  const { kind, share } = place.hiddenFault ?? {};
  const hidden = share === undefined || random.chance(share) ? kind : undefined;
  const arrivesAt = service.label;
  if (place.has('hung') || hidden === 'hung-in-wrapper') return { outcome: 'timeout', isSilent: true, arrivesAt };
  if (place.has(...refusals) || hidden === 'wrong-port') return { outcome: 'connection' };
  if (service.usesServe && refuses(service.label, mark)) return { outcome: 'misdirected' };
  if (hidden) return { outcome: outcomes[hidden], arrivesAt };
  if (!place.answers) return { outcome: 503, arrivesAt };
  return { outcome: isBad ? 500 : 200, arrivesAt };
}

/** Returns whether `serve` refuses a request in the service with this label. */
function refuses(label: string, mark: string | undefined): boolean {
  const [name = '', environment] = label.split('.');
  return mark !== undefined && mark !== servedAs(name, environment as Environment | undefined);
}
