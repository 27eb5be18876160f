import type { ComponentChildren } from 'preact';
import { expectAdvice, type Verdict, verdictsOf } from '../../model/verdict.ts';

/** Shows the quoted command of a sentence as code. */
export function withCommand(text: string): ComponentChildren {
  return text.split(/"(chora-manifest [^"]+)"/).map((part, i) =>
    i % 2 === 1 ? (
      <code key={i} class="mono unbroken">
        {part}
      </code>
    ) : (
      part
    ),
  );
}

/** Names the command that ends an alarm, for each environment in which it would. */
export function ExpectAdvice({ service, verdict }: { readonly service: string; readonly verdict: Verdict }) {
  const text = verdictsOf(verdict)
    .flatMap((each) => expectAdvice(service, each) ?? [])
    .join(' ');
  return text ? <p class="soft">{withCommand(text)}</p> : null;
}
