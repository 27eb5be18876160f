import type { ComponentChildren } from 'preact';
import type { Phrase, TextPart } from '../../shared/base/text/phrases.ts';
import type { ServiceNote } from '../../shared/model/overview.ts';
import { linkTo } from '../route.ts';
import { clockTime } from './time.tsx';

/**
 * Shows sentences of the registry with local times, and their commands as code.
 * @param linkOf returns the address to which a part leads, if it has one
 */
export function reportText({ text, parts }: Phrase, linkOf?: (part: TextPart) => string | false): ComponentChildren {
  return parts?.map((part, at) => showPart(part, linkOf?.(part), parts[at - 1])) ?? text;
}

function showPart({ kind, text }: TextPart, href?: string | false, previous?: TextPart): ComponentChildren {
  if (href) return <a href={href}>{text}</a>;
  if (kind === 'command') return <code class="mono unbroken">{text}</code>;
  // A period after a command could wrap alone.
  if (previous?.kind === 'command' && text === '.') return null;
  return kind === 'time' ? clockTime(text) : text;
}

/** Shows a note with a link to its service. If no part of the note is that service, the link follows the note. */
export function NoteText({ note }: { readonly note: ServiceNote }) {
  const href = linkTo('services', note.service);
  const hasName = note.parts?.some(({ kind }) => kind === 'service');
  return (
    <>
      <bdi>{reportText(note, ({ kind }) => kind === 'service' && href)}</bdi>{' '}
      {!hasName && <a href={href}>Show {note.service}</a>}
    </>
  );
}
