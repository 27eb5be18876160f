import type { ComponentChildren } from 'preact';
import { useRef } from 'preact/hooks';
import './skippable.css';

interface SkippableProps {
  /** Such as `changes`. */
  readonly what: string;
  readonly children: ComponentChildren;
}

/** A list with dozens of links. With the keyboard, one can go past all of them at once. */
export function Skippable({ what, children }: SkippableProps) {
  const end = useRef<HTMLSpanElement>(null);
  return (
    <div class="skippable">
      <button type="button" class="skip" onClick={() => end.current?.focus()}>
        Skip {what}
      </button>
      {children}
      <span class="spoken" tabIndex={-1} ref={end}>
        End of {what}
      </span>
    </div>
  );
}
