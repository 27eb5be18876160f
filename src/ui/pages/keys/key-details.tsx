import { useState } from 'preact/hooks';
import type { IdentityRecord } from '../../../shared/model/access/token-service.ts';
import { mayWriteKey } from '../../../shared/model/keys/key-rights.ts';
import { RegistryError } from '../../../shared/replicated/errors.ts';
import { readFailureText } from '../../consul/ask-consul.ts';
import { folderOf, shownName } from '../../consul/key-names.ts';
import { deleteKey, readKey, type StoredKey } from '../../consul/keys.ts';
import { readSessions } from '../../consul/sessions.ts';
import { useRead } from '../../consul/use-read.ts';
import { toEditable } from '../../consul/values.ts';
import { Confirmation } from '../../parts/actions/confirmation.tsx';
import { failureText } from '../../parts/actions/failure-text.ts';
import { callerText } from '../../parts/actions/rights.ts';
import { Loading } from '../../parts/frame/loading.tsx';
import { PageTitle } from '../../parts/frame/page-title.tsx';
import { counted } from '../../parts/words.ts';
import { linkTo } from '../../route.ts';
import { draftOf } from './drafts.ts';
import { Editor } from './editor.tsx';
import { Value } from './value.tsx';

interface KeyProps {
  readonly name: string;
  readonly identity: IdentityRecord;
}

export function KeyDetails(props: KeyProps) {
  // A new component reads the key again, so that the old value is not shown or edited after a save.
  const [edits, setEdits] = useState(0);
  return <Details key={edits} {...props} onEdited={() => setEdits(edits + 1)} />;
}

function Details({ name, identity, onEdited }: KeyProps & { readonly onEdited: () => void }) {
  const [{ value, error }, readAgain] = useRead(() => readWithRight(name, identity));
  const { stored, mayWrite = mayWriteKey(identity, name) } = value ?? {};
  const [draft, changeDraft] = draftOf('key', name);
  const [toDelete, setToDelete] = useState<StoredKey | null>(null);
  if (stored === undefined && !error && !draft) return <Loading />;
  const described = draft ? draft.seen : stored;
  const endEditing = () => {
    changeDraft(null);
    onEdited();
  };
  const remove = async (seen: StoredKey) => {
    const openedAt = location.hash;
    if (!(await deleteKey(seen))) {
      readAgain();
      throw new RegistryError('validation_error', 'Somebody has changed this key. Cancel to see its new value.');
    }
    if (location.hash === openedAt) location.hash = linkTo('keys', null, { folder: folderOf(name) });
  };
  return (
    <>
      <PageTitle headline={shownName(name)}>
        {described ? <Facts stored={described} /> : described === null && 'This key does not exist.'}
      </PageTitle>
      {draft ? (
        <Editor draft={draft} onChange={changeDraft} onEnd={endEditing} />
      ) : (
        <>
          <p class="bad" role="alert">
            {!!error && `The key cannot be read. ${readFailureText(error)}`}
          </p>
          <div class="buttons">
            {stored && mayWrite && (
              <>
                <button
                  type="button"
                  class="button"
                  onClick={() => changeDraft({ key: name, seen: stored, ...toEditable(stored.value) })}
                >
                  Edit
                </button>
                {!stored.session && (
                  <button type="button" class="button" aria-haspopup="dialog" onClick={() => setToDelete(stored)}>
                    Delete
                  </button>
                )}
              </>
            )}
            <button type="button" class="button" onClick={readAgain}>
              Refresh
            </button>
            {!mayWrite && <p class="soft">{callerText(identity)} may not change this key.</p>}
            {stored?.session && mayWrite && (
              <p class="soft">
                Deleting a locked key would give the lock a second holder. To delete the key, first{' '}
                <a href={linkTo('locks', null, { session: stored.session })}>end its session</a>.
              </p>
            )}
          </div>
          {stored && <Value bytes={stored.value} />}
        </>
      )}
      {toDelete && (
        <Confirmation
          title={`Delete ${shownName(name)}?`}
          effects={[{ text: 'The registry keeps no earlier values, so you cannot undo this.' }]}
          label="Delete"
          isDestructive
          send={() => remove(toDelete)}
          explain={(thrown) => failureText(thrown, 'key')}
          onClose={() => setToDelete(null)}
        />
      )}
    </>
  );
}

/** The token of a node may not change a key that another machine has locked. */
async function readWithRight(name: string, identity: IdentityRecord) {
  const stored = await readKey(name);
  const [holder] = stored?.session && identity.node ? await readSessions(stored.session) : [];
  return { stored, mayWrite: mayWriteKey(identity, name) && !holder?.ManifestRights?.IsOfOtherNode };
}

function Facts({ stored: { value, flags, modifyIndex, session } }: { readonly stored: StoredKey }) {
  return (
    <>
      {counted(value.length, 'byte')}, last changed at index {modifyIndex}
      {flags !== '0' && `, with the flags ${flags}`}.{' '}
      {session && (
        <span class="warn">
          The session <a href={linkTo('locks', null, { session })}>{session}</a> has locked this key.
        </span>
      )}
    </>
  );
}
