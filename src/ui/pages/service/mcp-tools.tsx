import { useMemo, useRef } from 'preact/hooks';
import type { InstanceRecord } from '../../../shared/replicated/records.ts';
import { toolCountIn, toolsIn } from '../../../shared/search/listed-tools.ts';
import { useWholeList } from '../../parts/lists/whole-list.ts';
import { count, counted } from '../../parts/words.ts';
import './sections.css';

const shownFirst = 8;

/** Lists the tools of all instances of an MCP server, with their descriptions. */
export function McpTools({ instances }: { readonly instances: readonly InstanceRecord[] }) {
  const { tools, total } = useMemo(() => {
    const byName = new Map<string, string>();
    let most = 0;
    for (const { metadata } of instances) {
      for (const { name, description } of toolsIn(metadata)) if (!byName.get(name)) byName.set(name, description);
      most = Math.max(most, toolCountIn(metadata));
    }
    return { tools: [...byName], total: Math.max(most, byName.size) };
  }, [instances]);
  const list = useRef<HTMLUListElement>(null);
  const [isWhole, showWhole] = useWholeList(list, shownFirst);
  if (total === 0) return null;
  const shown = isWhole ? tools : tools.slice(0, shownFirst);
  return (
    <section class="mcp-tools">
      <div class="heading">
        <h2>Tools</h2>
        <span class="soft">
          {total > tools.length && `${count(tools.length)} of `}
          {counted(total, 'tool')}
        </span>
      </div>
      <ul ref={list}>
        {shown.map(([name, description]) => (
          <li key={name} tabIndex={-1}>
            <bdi class="mono">{name}</bdi>
            <span class="description soft">{description}</span>
          </li>
        ))}
      </ul>
      {shown.length < tools.length && (
        <button type="button" class="action" onClick={showWhole}>
          Show {count(tools.length - shown.length)} more
        </button>
      )}
    </section>
  );
}
