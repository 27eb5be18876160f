import { Fragment } from 'preact';

/** Renders the name of a field, such as `metadata.region`, so that a line can break after each separator. */
export function FieldLabel({ name }: { readonly name: string }) {
  return name.split(/(?<=[./_-])/).map((part, i) => (
    <Fragment key={i}>
      {i > 0 && <wbr />}
      {part}
    </Fragment>
  ));
}
