import { Fragment } from 'preact';
import { addressFrom } from '../../registry/loopback.ts';
import type { MemberStatus } from '../../registry/service.ts';

/** Members let only the pages of current members read. To the page of a removed one, they seem to have failed. */
export function OtherMembers({ members }: { readonly members: readonly MemberStatus[] }) {
  const others = members
    .map(({ id, rest_address }) => ({ id, url: addressFrom(location.hostname, rest_address) }))
    .filter(({ url }) => /^https?:/.test(url) && url !== location.origin);
  if (others.length === 0) return null;
  return (
    <>
      {' If the member at this address was removed, continue at '}
      {others.map(({ id, url }, i) => (
        <Fragment key={id}>
          {i > 0 && (i === others.length - 1 ? ' or ' : ', ')}
          <a href={`${url}/ui/${location.hash}`}>{id}</a>
        </Fragment>
      ))}
      .
    </>
  );
}
