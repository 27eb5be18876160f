import { formatList } from '../../../shared/base/text/formats.ts';
import { baseOf } from '../../../shared/replicated/environment-names.ts';
import type { GraphService } from '../../graph/shown-graph.ts';
import { PageTitle } from '../../parts/frame/page-title.tsx';
import { count, counted } from '../../parts/words.ts';
import { linkTo } from '../../route.ts';

interface PreviewHeadlineProps {
  readonly preview: string;
  readonly shown: ReadonlyMap<string, GraphService>;
}

/** Says what the graph of a preview shows, and explains the mark of its borrowed services. */
export function PreviewHeadline({ preview, shown }: PreviewHeadlineProps) {
  const all = [...shown.values()];
  const own = all.filter(({ isBorrowed, isAbsent }) => !isBorrowed && !isAbsent).length;
  const borrowed = all.filter(({ isBorrowed }) => isBorrowed).length;
  const lost = [...shown].flatMap(([name, { isAbsent, isBorrowed, icon }]) =>
    isAbsent && !isBorrowed && icon === 'down' ? name : [],
  );
  const headline =
    lost.length > 0 ? (
      <span class="bad">{`${formatList(lost, { most: 2 })} ${lost.length === 1 ? 'is' : 'are'} down in ${preview}.`}</span>
    ) : (
      `${preview} runs ${counted(own, 'service')}, and can borrow ${count(borrowed)}.`
    );
  return (
    <PageTitle showsAge headline={headline}>
      Its base is {baseOf(preview)}. The names of <i class="soft">borrowed services</i> are in grey italics.{' '}
      <a class="action" href={linkTo('previews')}>
        All previews
      </a>
    </PageTitle>
  );
}
