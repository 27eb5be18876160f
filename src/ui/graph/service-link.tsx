import type { AnchorHTMLAttributes } from 'preact';
import { Icon } from '../parts/icon.tsx';
import { linkTo } from '../route.ts';
import type { GraphService, OutageImpact } from './shown-graph.ts';
import './service-link.css';

interface ServiceLinkProps extends Pick<AnchorHTMLAttributes, 'tabIndex' | 'style'> {
  readonly name: string;
  readonly service: GraphService | undefined;
  /** The link is highlighted if this outage affects its service. */
  readonly outage: OutageImpact | null;
  /** The URL parameters that the link keeps. */
  readonly query: Readonly<Record<string, string>>;
}

/** A shortened name keeps this many of its last characters, because names of services often differ only at the end. */
const endLength = 5;

/** A link that selects a service in the graph. */
export function ServiceLink({ name, service, outage, query, ...attributes }: ServiceLinkProps) {
  const { icon, state } = service ?? { icon: 'missing', state: 'missing' };
  const remark = service?.isBorrowed ? ', borrowed' : '';
  const isAffected = outage?.affected.has(name);
  const isSelected = outage?.name === name;
  return (
    <a
      class={`node ${icon} ${remark && 'borrowed '}${isSelected ? 'selected' : isAffected ? 'affected' : ''}`}
      href={linkTo('graph', name, query)}
      draggable={false}
      data-name={name}
      title={`${name}: ${state}${remark}`}
      aria-current={isSelected || undefined}
      {...attributes}
    >
      <Icon name={icon} isNamed={false} />
      <span class="name">
        <span>{name.slice(0, -endLength)}</span>
        {name.slice(-endLength)}
      </span>
      {(icon !== 'up' || isAffected || remark) && (
        <span class="spoken">
          {icon !== 'up' && `, ${state}`}
          {remark}
          {isAffected && `, breaks without ${outage?.name}`}
        </span>
      )}
    </a>
  );
}
