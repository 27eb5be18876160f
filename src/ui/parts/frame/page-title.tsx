import type { ComponentChildren } from 'preact';
import type { ShownVerdict } from '../shown-verdict.ts';
import { LostSince } from './lost-bar.tsx';

interface PageTitleProps {
  /** One plain statement, which says the most important thing on the page. */
  readonly headline: ComponentChildren;
  /** If true, the headline begins with the age of the data while that data is old. */
  readonly showsAge?: boolean;
  /** The details, which follow the headline in smaller type. */
  readonly children: ComponentChildren;
}

export function PageTitle({ headline, showsAge, children }: PageTitleProps) {
  return (
    <hgroup>
      <h1>
        {showsAge && <LostSince />}
        {headline}
      </h1>{' '}
      <p>{children}</p>
    </hgroup>
  );
}

/** Returns a headline such as "billing is down." @param where words such as " in staging" */
export function verdictHeadline(subject: string, { text, colour }: ShownVerdict, where = '') {
  return (
    <>
      {subject}{' '}
      <span class={colour}>
        is {text}
        {where}
      </span>
      .
    </>
  );
}
