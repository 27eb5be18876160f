import { useEffect, useState } from 'preact/hooks';
import type { ActionDialog, ActionDialogProps } from './action-dialog.tsx';

const load = () => import('./action-dialog.tsx');

// The code is preloaded for the same reason as that of the pages: see `app.tsx`.
setTimeout(() => load().catch(() => undefined), 10_000);

/** Shows the dialog of an action as soon as its code is loaded. Most visits of a service's page need no dialog. */
export function LoadedDialog(props: ActionDialogProps) {
  const [code, setCode] = useState<{ readonly ActionDialog: typeof ActionDialog } | 'failed' | null>(null);
  useEffect(() => void load().then(setCode, () => setCode('failed')), []);
  if (code === 'failed') return <p role="alert">The dialog could not be loaded. Reload the page, and try again.</p>;
  return code && <code.ActionDialog {...props} />;
}
