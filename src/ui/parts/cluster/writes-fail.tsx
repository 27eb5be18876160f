import { linkTo } from '../../route.ts';

/** The headline of a cluster that has a leader, and cannot store anything. */
export function WritesFail() {
  return (
    <a class="bad" href={linkTo('cluster')}>
      Writes fail: too few disks respond.
    </a>
  );
}
