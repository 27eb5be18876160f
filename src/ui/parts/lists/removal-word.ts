import type { PastChange } from '../../../shared/model/history.ts';
import { isCrash } from '../../../shared/replicated/causes/recorded-reasons.ts';

/** Says in one word how an instance left the registry. */
export function removalWord(change: PastChange): 'crashed' | 'removed' | 'deregistered' {
  if (isCrash(change)) return 'crashed';
  return change.type === 'expired' ? 'removed' : 'deregistered';
}
