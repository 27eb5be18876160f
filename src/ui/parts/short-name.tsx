import { Fragment } from 'preact';
import { linkTo } from '../route.ts';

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

/** Links to the pages of services or nodes, separated by commas. */
export function Links({ page, names }: { readonly page: string; readonly names: readonly string[] }) {
  return names.map((name, i) => [
    i > 0 && ', ',
    <a key={name} href={linkTo(page, name)}>
      {name}
    </a>,
  ]);
}
