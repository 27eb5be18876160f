import type { ComponentChildren } from 'preact';
import { withLocalTimes } from './time.tsx';

/** Shows sentences of the registry with local times. A quoted command becomes code, without a final period that could wrap alone. */
export function reportText(text: string): ComponentChildren {
  return withLocalTimes(text)
    .split(/"(chora-manifest [^"]+)"(?:\.$)?/)
    .map((part, i) =>
      i % 2 === 1 ? (
        <code key={i} class="mono unbroken">
          {part}
        </code>
      ) : (
        part
      ),
    );
}
