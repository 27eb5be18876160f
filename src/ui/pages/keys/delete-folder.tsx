import { RegistryError } from '../../../shared/replicated/errors.ts';
import { readFailureText } from '../../consul/ask-consul.ts';
import { folderOf, shownName } from '../../consul/key-names.ts';
import { deleteTree, readTree } from '../../consul/keys.ts';
import { useRead } from '../../consul/use-read.ts';
import { Confirmation } from '../../parts/actions/confirmation.tsx';
import { failureText } from '../../parts/actions/failure-text.ts';
import { counted } from '../../parts/words.ts';
import { linkTo } from '../../route.ts';

interface DeleteFolderProps {
  readonly folder: string;
  readonly onClose: () => void;
}

/** Counts the keys of a folder, and deletes them if they are still the same when the user confirms. */
export function DeleteFolder({ folder, onClose }: DeleteFolderProps) {
  const [{ value: seen, error }, readAgain] = useRead(() => readTree(folder));
  const locked = seen?.find(({ session }) => session);
  const remove = async () => {
    const openedAt = location.hash;
    if (JSON.stringify(await readTree(folder)) !== JSON.stringify(seen)) {
      readAgain();
      throw new RegistryError('validation_error', 'Somebody has changed this folder. Check the number of keys again.');
    }
    if (locked) {
      const danger = 'and deleting that key would give the lock a second holder';
      throw new RegistryError('validation_error', `A session has locked ${locked.key}, ${danger}.`);
    }
    await deleteTree(folder);
    if (location.hash === openedAt) location.hash = linkTo('keys', null, { folder: folderOf(folder.slice(0, -1)) });
  };
  if (!seen && !error) return null;
  const amount = seen
    ? `This deletes ${counted(seen.length, 'key')}, including those in subfolders.`
    : `The keys cannot be counted. ${readFailureText(error)}`;
  return (
    <Confirmation
      title={`Delete the folder ${shownName(folder)}?`}
      effects={[
        { text: amount, isWarning: true },
        { text: 'The registry keeps no earlier values, so you cannot undo this.' },
      ]}
      label="Delete"
      isDestructive
      send={remove}
      explain={(thrown) => failureText(thrown, 'key')}
      remedy={
        locked && (
          <p class="links">
            The key {locked.key} is locked. To delete the folder, first{' '}
            <a href={linkTo('locks', null, { session: locked.session })}>end its session</a>.
          </p>
        )
      }
      onClose={onClose}
    />
  );
}
