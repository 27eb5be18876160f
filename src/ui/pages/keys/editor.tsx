import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { maxValueBytes } from '../../../shared/replicated/keys/keys.ts';
import { listablePrefix } from '../../consul/key-names.ts';
import { readKey, writeKey } from '../../consul/keys.ts';
import {
  converted,
  type EditableValue,
  type Format,
  isBase64,
  isSameValue,
  plainText,
  toBytes,
  toEditable,
} from '../../consul/values.ts';
import { failureText } from '../../parts/actions/failure-text.ts';
import { count } from '../../parts/words.ts';
import type { Draft } from './drafts.ts';
import { Value } from './value.tsx';
import '../../parts/actions/confirmation.css';

interface EditorProps {
  readonly draft: Draft;
  /** Whether the user also enters the name. */
  readonly isNew?: boolean;
  readonly onChange: (draft: Draft) => void;
  readonly onEnd: (isSaved: boolean) => void;
}

const shownAsBase64 =
  'The value is shown as base64, because a text field cannot keep binary data, mixed line endings or control characters.';
const noText = 'A text field cannot keep this value. To replace it with a text, empty the field and choose Text.';
const missingChoice = 'Choose Text or Base64, so that the registry stores what you mean.';

/** Saves with compare-and-set. After a conflict, it keeps the user's text, and shows the stored value beside it. */
export function Editor({ draft, isNew = false, onChange, onEnd }: EditorProps) {
  const { key, text, format, seen, hasConflict } = draft;
  const form = useRef<HTMLFormElement>(null);
  const [isSending, setSending] = useState(false);
  const [failure, setFailure] = useState<string | null>(null);
  // Many words are valid base64 too, so only the user can say what has been typed over a binary value.
  const hasChoice = draft.hasChoice || format !== 'base64';
  const choose = (isToBase64: boolean) => {
    const chosen = withFormat(draft, isToBase64, hasChoice);
    setFailure(chosen ? null : noText);
    // A new draft renders the buttons again, which undoes a click that was refused.
    onChange(chosen ? { ...draft, ...chosen, hasChoice: true } : { ...draft });
  };
  useLayoutEffect(() => form.current?.querySelector<HTMLElement>('input, textarea')?.focus(), []);
  // A conflict moves the focus into the text, so that pressing Enter again does not replace the stored value.
  useLayoutEffect(() => {
    if (hasConflict) form.current?.querySelector('textarea')?.focus();
  }, [hasConflict, seen]);
  const save = async (value: Uint8Array) => {
    if (await writeKey(key, value, seen)) return onEnd(true);
    const stored = await readKey(key);
    // An earlier attempt can have written the value, although its response was lost.
    if (stored && isSameValue(stored.value, value)) return onEnd(true);
    onChange({ ...draft, seen: stored, hasConflict: true });
  };
  const submit = (event: Event) => {
    event.preventDefault();
    if (isSending) return;
    const problem = hasChoice || !draft.isChanged ? problemOf(draft, isNew) : missingChoice;
    setFailure(problem);
    if (problem) return;
    setSending(true);
    save(toBytes(draft))
      .catch((error) => setFailure(failureText(error, 'key')))
      .finally(() => setSending(false));
  };
  return (
    <div class="columns">
      <form ref={form} class="editor" onSubmit={submit}>
        {isNew && (
          <label class="field">
            Name
            <input
              required
              autocomplete="off"
              autocapitalize="off"
              spellcheck={false}
              readOnly={isSending}
              value={key}
              onInput={({ currentTarget }) =>
                onChange({ ...draft, key: currentTarget.value, seen: null, hasConflict: false })
              }
            />
          </label>
        )}
        <label class="field">
          Value
          {/* Some browsers send the text to a server to check its spelling, and a value can be a secret. */}
          <textarea
            rows={14}
            autocomplete="off"
            autocapitalize="off"
            spellcheck={false}
            readOnly={isSending}
            value={text}
            onInput={({ currentTarget }) => onChange({ ...draft, text: currentTarget.value, isChanged: true })}
          />
        </label>
        <fieldset class="buttons" disabled={isSending}>
          <legend class="spoken">Format of the value</legend>
          {['Text', 'Base64'].map((title) => (
            <label key={title}>
              <input
                type="radio"
                name="format"
                checked={hasChoice && (title === 'Base64') === (format === 'base64')}
                onChange={() => choose(title === 'Base64')}
              />{' '}
              {title}
            </label>
          ))}
        </fieldset>
        <p class="soft">{hasChoice ? formatText(format) : shownAsBase64}</p>
        <p class={failure ? 'bad' : 'warn'} role="alert">
          {failure ?? (hasConflict && conflictText(draft, isNew))}
        </p>
        <div class="buttons">
          {/* The second click of a double click must not confirm a conflict that the first click has found. */}
          <button
            type="submit"
            class={`button confirm ${hasConflict && seen ? 'destructive' : ''}`}
            aria-disabled={isSending}
            onClick={(event) => event.detail > 1 && event.preventDefault()}
          >
            {hasConflict && seen ? 'Replace the stored value' : seen ? 'Save' : 'Create key'}
          </button>
          <button type="button" class="button" disabled={isSending} onClick={() => onEnd(false)}>
            {draft.isChanged ? 'Discard my text' : 'Cancel'}
          </button>
        </div>
      </form>
      {hasConflict && seen && (
        <section class="stored">
          <h2>Stored value</h2>
          <Value bytes={seen.value} />
        </section>
      )}
    </div>
  );
}

/** Returns why a draft cannot be saved, or `null` if it can. */
function problemOf(draft: Draft, isNew: boolean): string | null {
  if (isNew && listablePrefix(draft.key) !== draft.key) {
    return 'Most clients cannot read a key whose name starts with "/", or has "//" or a part "." or "..". Choose another name.';
  }
  try {
    const { length } = toBytes(draft);
    if (length <= maxValueBytes) return null;
    return `The value has ${count(length)} bytes, and the limit is ${count(maxValueBytes)}. Split it into several keys.`;
  } catch {
    return 'The text is not base64. Use only letters, digits, + and /, with = at the end.';
  }
}

/**
 * Returns the draft's value after the user has chosen a format, or `null` if the value does not fit that format. The choice
 * converts the value, unless it says what the user has typed.
 */
function withFormat(draft: Draft, isToBase64: boolean, hasChoice: boolean): EditableValue | null {
  const { text, format, seen } = draft;
  if (isToBase64 && format === 'base64') return { text, format };
  const isTypedOver = !hasChoice && text !== (seen && toEditable(seen.value).text);
  if (!isToBase64 && (isTypedOver || !isBase64(text))) return { text, format: plainText };
  return converted(draft, isToBase64);
}

function formatText(format: Format): string {
  if (format === 'base64') return 'The registry stores the bytes that this base64 stands for.';
  const kept = [format.lineEnding === '\r\n' && 'CRLF line endings', format.hasBom && 'byte order mark'].filter(
    Boolean,
  );
  return kept.length > 0 ? `The value keeps its ${kept.join(' and its ')}.` : '';
}

function conflictText({ seen }: Draft, isNew: boolean): string {
  if (!seen) return 'Nothing was saved, because somebody has deleted this key. You can create it again with your text.';
  const cause = isNew ? 'this key exists already' : 'somebody has changed this key';
  return `Nothing was saved, because ${cause}. Copy what you need from the stored value into your text before you replace it.`;
}
