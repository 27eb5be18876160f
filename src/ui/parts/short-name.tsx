import { Fragment } from 'preact';

/** A name in a headline may wrap on a phone if it is longer than this. */
const maxShortName = 16;

/**
 * Returns the CSS class for a name in a headline. The class `short` keeps a short name from wrapping at its hyphens.
 */
export function classOfName(name: string): string {
  return name.length <= maxShortName ? 'short' : '';
}

/** Renders the names of members for a headline, separated by commas. */
export function MemberNames({ members }: { readonly members: readonly { readonly id: string }[] }) {
  return members.map(({ id }, i) => (
    <Fragment key={id}>
      {i > 0 && ', '}
      <span class={classOfName(id)}>{id}</span>
    </Fragment>
  ));
}
