import type { IdentityRecord } from '../../../shared/model/access/token-service.ts';
import { mayReadKey } from '../../../shared/model/keys/key-rights.ts';
import { session } from '../../access/session.ts';
import { foldersOf, shownName } from '../../consul/key-names.ts';
import { mayCreateIn, readablePrefixes } from '../../consul/key-rights.ts';
import { toEditable } from '../../consul/values.ts';
import { hasLeader, state } from '../../live/freshness.ts';
import { callerText, useIdentity } from '../../parts/actions/rights.ts';
import { Loading } from '../../parts/frame/loading.tsx';
import { PageTitle } from '../../parts/frame/page-title.tsx';
import { linkTo } from '../../route.ts';
import type { PageComponent } from '../page.ts';
import { draftOf } from './drafts.ts';
import { Editor } from './editor.tsx';
import { Folder } from './folder.tsx';
import { KeyDetails } from './key-details.tsx';
import './keys.css';

const Keys: PageComponent = ({ query }) => {
  const { key, folder: typed = '' } = query;
  const folder = typed === '' || typed.endsWith('/') ? typed : `${typed}/`;
  const identity = useIdentity();
  if (identity === undefined) return <Loading />;
  if (identity === null) {
    return (
      <PageTitle headline="Keys are not available here.">
        Only members have keys. If this is a gateway, open the web UI of a member. Otherwise reload the page.
      </PageTitle>
    );
  }
  if (readablePrefixes(identity).length === 0) return <NoRight identity={identity} what="keys" />;
  if (key && !mayReadKey(identity, key)) return <NoRight identity={identity} what="this key" />;
  return (
    <div class="keys">
      <Path name={key ?? folder} />
      {state.value === 'live' && !hasLeader.value && (
        <p class="warn">The member has no leader, so this page can be out of date, and keys cannot be changed.</p>
      )}
      {!key && query.new && !mayCreateIn(identity, folder) && (
        <p class="warn">You may not create a key in this folder.</p>
      )}
      {key ? (
        <KeyDetails key={key} name={key} identity={identity} />
      ) : query.new && mayCreateIn(identity, folder) ? (
        <NewKey key={folder} folder={folder} />
      ) : (
        <Folder key={folder} folder={folder} identity={identity} />
      )}
    </div>
  );
};

export default Keys;

function NoRight({ identity, what }: { readonly identity: IdentityRecord; readonly what: string }) {
  return (
    <PageTitle headline={session.value ? `${callerText(identity)} may not read ${what}.` : 'Sign in to see keys.'}>
      Keys often hold secrets, so they need a right of their own. An admin can give that right to a token.
    </PageTitle>
  );
}

/** Links to each folder on the way to a key or folder. */
function Path({ name }: { readonly name: string }) {
  const folders = foldersOf(name);
  return (
    <nav class="path" aria-label="Folders">
      <a class="action" href={linkTo('keys')}>
        All keys
      </a>
      {folders.map((folder, i) => (
        <a key={folder} class="action" href={linkTo('keys', null, { folder })}>
          <bdi>{shownName(folder.slice(folders[i - 1]?.length))}</bdi>
        </a>
      ))}
    </nav>
  );
}

function NewKey({ folder }: { readonly folder: string }) {
  const [draft = { key: folder, seen: null, ...toEditable(new Uint8Array()) }, change] = draftOf('folder', folder);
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
