import { options } from 'preact';

/**
 * The controls that embed, override or isolate a direction. With them, a user's text could show its characters in
 * another order, or reverse the text beside it. The marks U+200E, U+200F and U+061C stay: they cannot reverse letters,
 * and dates in Arabic and Hebrew need them.
 */
const controls = /[\u202A-\u202E\u2066-\u2069]/g;

/** Replaces bidirectional controls with U+FFFD, as the command line does. */
export function withoutBidiControls(text: string): string {
  return text.replace(controls, '\uFFFD');
}

/** Applies `withoutBidiControls` to all text and tooltips that Preact renders, so that no page can forget it. */
export function replaceBidiControls(): void {
  const next = options.vnode;
  options.vnode = (node) => {
    // Preact creates a node for each text, whose `props` are the text itself.
    const rendered = node as { props: string | { title?: unknown } };
    const { props } = rendered;
    if (typeof props === 'string') rendered.props = withoutBidiControls(props);
    else if (typeof props.title === 'string') props.title = withoutBidiControls(props.title);
    next?.(node);
  };
}
