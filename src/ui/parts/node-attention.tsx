import type { Overview } from '../../model/overview.ts';
import { linkTo } from '../route.ts';
import { count } from './words.ts';

/** Names the node that needs attention, or counts the nodes if several do. */
export function NodeAttention({ overview }: { readonly overview: Overview }) {
  const { node_problems: [first] = [], node_problems_total: total = 0 } = overview;
  if (!first) return null;
  return (
    <a class="warn" href={linkTo('nodes', total === 1 ? first.node : null)}>
      {total === 1 ? `Node ${first.node} needs` : `${count(total)} nodes need`} attention.
    </a>
  );
}
