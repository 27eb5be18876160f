import type { ComponentChildren } from 'preact';

interface PageTitleProps {
  /** One plain statement, which says the most important thing on the page. */
  readonly headline: ComponentChildren;
  /** The details, which follow the headline in smaller type. */
  readonly children: ComponentChildren;
}

export function PageTitle({ headline, children }: PageTitleProps) {
  return (
    <hgroup>
      <h1>{headline}</h1> <p>{children}</p>
    </hgroup>
  );
}
