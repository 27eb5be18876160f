import { recall, remember } from './storage.ts';

const storageKey = 'manifest-scroll';

/** By entry of the browser's history. They survive a reload. */
const positions = new Map<number, number>(JSON.parse(recall('sessionStorage', storageKey) ?? '[]'));

/** The data of a page arrives later than the page. */
const waitForDataMs = 3_000;

/** A link in the content, and its position among those to the same page. */
interface Followed {
  readonly href: string;
  readonly position: number;
}

/** The link by which the keyboard left each entry. */
const followed = new Map<number, Followed>();

let entry = currentEntry();
let wanted = positions.get(entry) ?? 0;

/** Entries that were open before have a number. */
function currentEntry(): number {
  if (typeof history.state !== 'number') history.replaceState(Date.now(), '');
  return history.state;
}

function linksTo(href: string): HTMLElement[] {
  return [...document.querySelectorAll<HTMLElement>(`main a[href="${CSS.escape(href)}"]:not([tabindex="-1"])`)];
}

// The pointer does not need the focus, which would pause a list of changes.
document.addEventListener(
  'click',
  ({ target, detail }) => {
    const link = target instanceof Element && detail === 0 ? target.closest<HTMLElement>('main a') : null;
    const href = link?.getAttribute('href');
    if (link && href) followed.set(entry, { href, position: linksTo(href).indexOf(link) });
    else followed.delete(entry);
  },
  { capture: true },
);

addEventListener('scroll', () => positions.set(entry, scrollY), { passive: true });
addEventListener('pagehide', () => remember('sessionStorage', storageKey, JSON.stringify([...positions])));
addEventListener('popstate', () => {
  entry = currentEntry();
  wanted = positions.get(entry) ?? 0;
});

/**
 * Scrolls to the top of a new page, and to the earlier position after "Back" and after a reload. After "Back", the keyboard
 * continues at the link that it had followed.
 * @returns a function that stops it
 */
export function restoreScrollPosition(): () => void {
  const target = wanted;
  const observer = new ResizeObserver(() => {
    scrollTo(0, target);
    if (Math.abs(scrollY - target) < 1) observer.disconnect();
  });
  const link = followed.get(entry);
  const rows = new MutationObserver(() => {
    const found = link && linksTo(link.href)[link.position];
    if (found && document.activeElement?.matches('main')) found.focus({ preventScroll: true });
    if (found) rows.disconnect();
  });
  // The focus can wait longer: it moves only if nobody has moved it meanwhile.
  const timer = setTimeout(() => observer.disconnect(), waitForDataMs);
  observer.observe(document.body);
  if (link) rows.observe(document.body, { childList: true, subtree: true });
  return () => {
    clearTimeout(timer);
    observer.disconnect();
    rows.disconnect();
  };
}
