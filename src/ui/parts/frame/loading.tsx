import { isLost } from '../../live/freshness.ts';
import './loading.css';

/** Instead of a page that has no data yet. */
export function Loading() {
  return <p class="soft loading">{isLost.value ? 'This page appears when its data can be read again.' : 'Loading'}</p>;
}
