import { useState } from 'preact/hooks';
import { errorText } from '../../../shared/base/text/error-text.ts';
import type { CreatedToken } from '../../../shared/model/access/token-service.ts';
import type { TokenRequest } from '../../../shared/replicated/access/tokens.ts';
import { RegistryError } from '../../../shared/replicated/errors.ts';
import { askMember } from '../../access/ask-member.ts';
import { CopyButton } from '../../parts/copy.tsx';
import { counted } from '../../parts/words.ts';

const validDays = [1, 7, 30, 90, 365];

/** The first words of the label of each field that a user types, by the name of that field in the API. */
const titles: Readonly<Record<string, string>> = {
  name: 'Name',
  write: 'Services',
  sources: 'Sources',
  read_services: 'Readable services',
  environments: 'Environments',
  node: 'Node',
  read_keys: 'Prefixes to read',
  write_keys: 'Prefixes to write',
};

/** Puts the labels of the form in place of the API's names, such as `environments.0`. */
function refusalText(error: unknown): string {
  const field = (error instanceof RegistryError && error.field) || '';
  const [name = ''] = field.split('.');
  if (!Object.hasOwn(titles, name)) return errorText(error);
  const text = errorText(error);
  return text.startsWith(field) ? `The field "${titles[name]}"${text.slice(field.length)}` : text;
}

/**
 * Shows the form for a new token. After the token is created, it shows the secret until the user dismisses it or
 * leaves.
 */
export function NewToken({ isPossible, onChange }: { readonly isPossible: boolean; readonly onChange: () => void }) {
  const [created, setCreated] = useState<CreatedToken | null>(null);
  if (!created && !isPossible) return null;
  return (
    <section>
      <div class="heading">
        <h2>New token</h2>
      </div>
      {created ? (
        <div class="new-token">
          <p role="alert">
            Copy the token <b>{created.name}</b> now. It is not shown again.
          </p>
          <code>{created.token}</code>
          <div class="buttons">
            <CopyButton class="button" text={created.token} what="the token" />
            <button type="button" class="action" onClick={() => setCreated(null)}>
              Done
            </button>
          </div>
        </div>
      ) : (
        <TokenForm onCreated={setCreated} onChange={onChange} />
      )}
    </section>
  );
}

interface TokenFormProps {
  readonly onCreated: (token: CreatedToken) => void;
  /**
   * The component calls this after every attempt, even a failed one, because the token may have been created despite
   * the error.
   */
  readonly onChange: () => void;
}

function TokenForm({ onCreated, onChange }: TokenFormProps) {
  const [right, setRight] = useState('read');
  const [chosenKeys, setKeys] = useState('none');
  const keys = right === 'admin' ? 'none' : chosenKeys;
  const [error, setError] = useState<string | null>(null);
  const [isBusy, setBusy] = useState(false);
  const submit = async (event: Event) => {
    event.preventDefault();
    if (isBusy) return;
    const fields = new FormData(event.currentTarget as HTMLFormElement);
    const text = (name: string) => String(fields.get(name) ?? '').trim();
    const list = (name: string) => text(name).match(/[^\s,]+/g) ?? [];
    // Text without a name, such as a comma, is sent as an empty list. The member refuses it, and creates no unlimited token.
    const optionalList = (name: string) => (text(name) === '' ? undefined : list(name));
    // A prefix can contain spaces and commas, so each prefix has its own line. An empty line never means all keys.
    const prefixes = (name: string) => text(name).match(/\S(.*\S)?/g) ?? undefined;
    const body: Required<TokenRequest> = {
      name: text('name'),
      write: list('write'),
      read_services: optionalList('read_services'),
      environments: optionalList('environments'),
      node: text('node') || undefined,
      backup: fields.has('backup') || undefined,
      read_keys: keys === 'read' ? [''] : prefixes('read_keys'),
      write_keys: keys === 'write' ? [''] : prefixes('write_keys'),
      sources: optionalList('sources'),
      admin: right === 'admin',
      valid_seconds: Number(text('days')) * 86_400 || undefined,
    };
    if (keys === 'some' && !body.read_keys && !body.write_keys)
      return setError('Enter a prefix to read or to write, or choose "No keys".');
    setError(null);
    setBusy(true);
    await askMember<CreatedToken>({ method: 'POST', path: '/v1/tokens', body, returns: ['token'] }).then(
      onCreated,
      (thrown) => setError(refusalText(thrown)),
    );
    setBusy(false);
    onChange();
  };
  return (
    <form class="new-token" onSubmit={submit}>
      <label class="field">
        Name
        <input name="name" placeholder="billing" autocomplete="off" autocapitalize="none" required />
      </label>
      <label class="field">
        Rights
        <select value={right} onChange={({ currentTarget }) => setRight(currentTarget.value)}>
          <option value="read">Read</option>
          <option value="write">Read, and write some services</option>
          <option value="admin">Admin</option>
        </select>
      </label>
      {right === 'write' && (
        <>
          <label class="field">
            Services
            <input name="write" placeholder="billing-*, orders" autocapitalize="none" required />
          </label>
          <label class="field">
            Sources that a sync may hold (empty for none)
            <input name="sources" placeholder="prod-a" autocapitalize="none" />
          </label>
        </>
      )}
      {right !== 'admin' && <Limits mayWrite={right === 'write'} />}
      {right !== 'admin' && (
        <label class="field">
          Keys
          <select value={keys} onChange={({ currentTarget }) => setKeys(currentTarget.value)}>
            <option value="none">No keys</option>
            <option value="some">Keys with some prefixes</option>
            <option value="read">Read all keys</option>
            <option value="write">Read and write all keys</option>
          </select>
        </label>
      )}
      {keys === 'some' && (
        <>
          <label class="field">
            Prefixes to read (one per line)
            <textarea name="read_keys" rows={2} placeholder="config/shared/" autocapitalize="none" />
          </label>
          <label class="field">
            Prefixes to write (one per line)
            <textarea name="write_keys" rows={2} placeholder="config/billing/" autocapitalize="none" />
          </label>
        </>
      )}
      {right !== 'admin' && (
        <label class="choice">
          <input name="backup" type="checkbox" />
          May download backups
        </label>
      )}
      <label class="field">
        Expires
        <select name="days">
          <option value="">Never</option>
          {validDays.map((days) => (
            <option key={days} value={days}>
              In {counted(days, 'day')}
            </option>
          ))}
        </select>
      </label>
      {error && (
        <p class="bad" role="alert">
          {error}
        </p>
      )}
      <div class="buttons">
        <button type="submit" class="button">
          Create token
        </button>
      </div>
    </form>
  );
}

function Limits({ mayWrite }: { readonly mayWrite: boolean }) {
  return (
    <>
      <label class="field">
        Readable services (empty for all, which the web UI needs)
        <input name="read_services" placeholder="billing, shared-*" autocapitalize="none" />
      </label>
      <label class="field">
        Environments that limit {mayWrite && 'its writes and '}the list above (empty for all)
        <input name="environments" placeholder="staging, development" autocapitalize="none" />
      </label>
      <label class="field">
        Node (only for the token of one machine)
        <input name="node" placeholder="db-1" autocapitalize="none" />
      </label>
    </>
  );
}
