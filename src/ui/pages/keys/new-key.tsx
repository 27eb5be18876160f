import type { IdentityRecord } from '../../../model/tokens.ts';
import { toEditable } from '../../consul/values.ts';
import { PageTitle } from '../../parts/frame/page-title.tsx';
import { linkTo } from '../../route.ts';
import { draftOf } from './drafts.ts';
import { Editor } from './editor.tsx';

export function NewKey({ folder, identity }: { readonly folder: string; readonly identity: IdentityRecord }) {
  const [draft = { key: folder, seen: null, ...toEditable(new Uint8Array()) }, change] = draftOf(
    identity,
    'folder',
    folder,
  );
  const openedAt = location.hash;
  const end = (isSaved: boolean) => {
    change(null);
    // The user can have opened another page while the key was being saved.
    if (location.hash === openedAt) location.hash = linkTo('keys', null, isSaved ? { key: draft.key } : { folder });
  };
  return (
    <>
      <PageTitle headline="New key">Each / in the name ends a folder.</PageTitle>
      <Editor draft={draft} isNew onChange={change} onEnd={end} />
    </>
  );
}
