import { useMemo, useState } from 'preact/hooks';
import { formatList } from '../../../shared/base/text/formats.ts';
import type { IdentityRecord } from '../../../shared/model/access/token-service.ts';
import { mayReadKey, mayWriteKey } from '../../../shared/model/keys/key-rights.ts';
import { readFailureText } from '../../consul/ask-consul.ts';
import { shownName } from '../../consul/key-names.ts';
import { mayCreateIn, readablePrefixes } from '../../consul/key-rights.ts';
import { listFolder } from '../../consul/keys.ts';
import { useRead } from '../../consul/use-read.ts';
import { Loading } from '../../parts/frame/loading.tsx';
import { PageTitle } from '../../parts/frame/page-title.tsx';
import { count, counted } from '../../parts/words.ts';
import { linkTo } from '../../route.ts';
import { DeleteFolder } from './delete-folder.tsx';

/** A folder can have 100,000 names. The page reads all of them for its filter, but renders only this many. */
const namesPerPage = 100;

export function Folder({ folder, identity }: { readonly folder: string; readonly identity: IdentityRecord }) {
  const [{ value: names, error }, readAgain] = useRead(() => listFolder(folder));
  const [filter, setFilter] = useState('');
  const [wantedPage, setPage] = useState(0);
  const [isDeleting, setDeleting] = useState(false);
  // A key can have the name of its own folder.
  const isFolder = (name: string) => name.endsWith('/') && name !== folder;
  const labelOf = (name: string) => shownName(name.slice(folder.length) || name);
  const folders = useMemo(() => names?.filter(isFolder) ?? [], [names]);
  const keys = useMemo(() => names?.filter((name) => !isFolder(name)) ?? [], [names]);
  const matches = useMemo(() => {
    const wanted = filter.toLowerCase();
    return [...folders, ...keys].filter((name) => name.slice(folder.length).toLowerCase().includes(wanted));
  }, [names, filter]);
  if (!names && !error) return <Loading />;
  const lastPage = Math.max(0, Math.ceil(matches.length / namesPerPage) - 1);
  const page = Math.min(wantedPage, lastPage);
  const first = page * namesPerPage;
  const shown = matches.slice(first, first + namesPerPage);
  const prefixes = readablePrefixes(identity).map((prefix) => `"${prefix}"`);
  return (
    <>
      <PageTitle headline={names ? summary(folder, folders.length, keys.length) : 'The keys cannot be read.'}>
        {mayReadKey(identity, folder)
          ? "Programs read and write these keys through Consul's API."
          : `You see only the keys that start with ${formatList(prefixes, { word: 'or' })}.`}
      </PageTitle>
      <p class="bad" role="alert">
        {!!error && readFailureText(error)}
      </p>
      <div class="buttons">
        <label class="field">
          <span class="spoken">Filter this folder</span>
          <input
            type="search"
            placeholder="Filter this folder"
            onInput={({ currentTarget }) => {
              setFilter(currentTarget.value);
              setPage(0);
            }}
          />
        </label>
        <button type="button" class="button" onClick={readAgain}>
          Refresh
        </button>
        {mayCreateIn(identity, folder) && (
          <a class="button" href={linkTo('keys', null, { folder, new: 'true' })}>
            New key
          </a>
        )}
        {folder !== '' && !!names?.length && mayWriteKey(identity, folder) && (
          <button type="button" class="button" aria-haspopup="dialog" onClick={() => setDeleting(true)}>
            Delete folder
          </button>
        )}
      </div>
      {isDeleting && <DeleteFolder folder={folder} onClose={() => setDeleting(false)} />}
      {shown.length > 0 && (
        <ul class="names" aria-label="Keys and folders">
          {shown.map((name) => (
            <li key={name}>
              <a href={linkTo('keys', null, isFolder(name) ? { folder: name } : { key: name })}>
                {isFolder(name) ? <b>{labelOf(name)}</b> : labelOf(name)}
                {name === folder && <span class="soft"> (a key with the name of this folder)</span>}
              </a>
            </li>
          ))}
        </ul>
      )}
      <div class="buttons">
        <p class="soft" role="status">
          {lastPage > 0 && `${count(first + 1)} to ${count(first + shown.length)} of ${count(matches.length)}`}
          {filter !== '' && matches.length === 0 && 'No name in this folder matches.'}
        </p>
        {page > 0 && (
          <button type="button" class="action" onClick={() => setPage(page - 1)}>
            Previous page
          </button>
        )}
        {page < lastPage && (
          <button type="button" class="action" onClick={() => setPage(page + 1)}>
            Next page
          </button>
        )}
      </div>
    </>
  );
}

function summary(folder: string, folders: number, keys: number): string {
  const parts = [folders > 0 && counted(folders, 'folder'), keys > 0 && counted(keys, 'key')].filter(
    (part) => part !== false,
  );
  return `${formatList(parts) || 'No keys'}${folder && ` in ${shownName(folder)}`}`;
}
