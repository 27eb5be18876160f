import type { Instance } from '../../model/machine.ts';

/**
 * The ways in which a leader loses its place, each with the words that the history uses for it. Snapshots contain these
 * texts, so a change of them needs a new feature level.
 */
const texts = {
  resigned: 'resigned',
  drained: 'was drained',
  unhealthy: 'became unhealthy',
  unknown: 'has a check without a result',
  silent: 'sent no heartbeat after the registry restarted',
  moved: 'moved to another environment',
  registered: 'was registered again',
  deregistered: 'was deregistered',
  expired: 'expired',
} as const;

export type Loss = keyof typeof texts | 'restored';

/** Returns a clause such as "billing-1 was drained". */
export function causeOfLoss(loss: Loss, { registration: { id } }: Instance): string {
  return loss === 'restored' ? 'the registry was restored from a backup' : `${id} ${texts[loss]}`;
}
