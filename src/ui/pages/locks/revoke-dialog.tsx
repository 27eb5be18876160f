import { formatDuration } from '../../../shared/base/text/formats.ts';
import { RegistryError } from '../../../shared/replicated/errors.ts';
import type { LockRecord } from '../../../shared/replicated/locks/locks.ts';
import { askMember } from '../../access/ask-member.ts';
import { Confirmation } from '../../parts/actions/confirmation.tsx';
import { failureText } from '../../parts/actions/failure-text.ts';

export function lockText({ name, environment }: LockRecord): string {
  return environment === undefined ? name : `${name} in ${environment}`;
}

interface RevokeDialogProps {
  /** The lock as it was when the user chose it. */
  readonly chosen: LockRecord;
  /** The current locks, which the predicted effects follow while the dialog is open. */
  readonly locks: readonly LockRecord[];
  readonly onClose: () => void;
}

export function RevokeDialog({ chosen, locks, onClose }: RevokeDialogProps) {
  const { name, environment, holder } = chosen;
  if (!holder) return null;
  const current = locks.find((lock) => lock.holder?.fencing_token === holder.fencing_token);
  const gone = `${holder.owner} no longer holds this lock.`;
  const next = current?.next[0];
  const effects = [
    { text: `${holder.owner} loses the lock, and must stop its work.`, isWarning: true },
    {
      text: `The lock is free when the holder has released it, or after ${formatDuration(holder.ttl, 'exact')} at most.`,
    },
    { text: next === undefined ? 'No client waits for the lock.' : `${next} gets the lock next.` },
  ];
  const send = async () => {
    if (!current) throw new RegistryError('not_found', gone);
    // The list can be out of date, and the user has confirmed the revocation only for this holder.
    const body = { environment, fencing_token: holder.fencing_token };
    await askMember({ method: 'POST', path: `/v1/locks/${name}/revoke`, body, returns: ['waiting'] });
  };
  return (
    <Confirmation
      title={`Revoke ${lockText(chosen)}?`}
      effects={current ? effects : [{ text: gone }]}
      label="Revoke"
      isDestructive
      send={send}
      explain={(error) => failureText(error, 'lock')}
      onClose={onClose}
    />
  );
}
