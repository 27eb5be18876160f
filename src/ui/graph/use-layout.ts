import { useEffect, useRef, useState } from 'preact/hooks';
import type { Drawing, Layout } from './drawing.ts';

export interface Drawn {
  readonly drawing: Drawing;
  readonly layout: Layout;
}

/** If the file of the layout worker fails to load, the page tries again after this time. */
const retryMs = 2_000;

/**
 * When the user selects another service, the old diagram stays for at most this time. Most layouts are ready earlier,
 * so the page does not flash.
 */
const keptMs = 500;

/** Computes the layout of a drawing in a worker. @returns a function that cancels the work */
function arrange(drawing: Drawing, show: (layout: Layout) => void): () => void {
  const worker = new Worker(new URL('./layout-worker.ts', import.meta.url), { type: 'module', name: 'layout' });
  let end = () => worker.terminate();
  worker.onmessage = ({ data }: MessageEvent<Layout>) => {
    worker.terminate();
    show(data);
  };
  worker.onerror = (event) => {
    // An ErrorEvent is an exception in the worker, which would happen again. Only a failed download is retried.
    if (event instanceof ErrorEvent) return;
    const timer = setTimeout(() => {
      end = arrange(drawing, show);
    }, retryMs);
    end = () => clearTimeout(timer);
  };
  worker.postMessage(drawing);
  return () => end();
}

// Start the worker once now, so that the browser caches its file. The member that serves the file can fail before the
// user opens the graph.
arrange({ columns: [], lines: [] }, () => undefined);

/**
 * Computes the layout of a drawing in a worker whenever the drawing changes.
 * @param isHeld while it is true, no new layout begins, so the services keep their places
 * @param choice the service that the diagram is limited to. When it changes, a layout that is under way is cancelled
 * @returns the previous layout while a new one is computed; `null` before the first layout, and without a drawing
 */
export function useLayout(drawing: Drawing | null, isHeld: boolean, choice: string | null): Drawn | null {
  const [drawn, setDrawn] = useState<Drawn | null>(null);
  // Compare drawings by content, because each change of a service's status gives a new but equal drawing.
  const key = JSON.stringify(drawing);
  const arrangedKey = useRef('');
  const endCurrent = useRef<(() => void) | null>(null);
  const end = () => {
    endCurrent.current?.();
    endCurrent.current = null;
  };
  useEffect(() => {
    if (arrangedKey.current === key && !endCurrent.current) return;
    end();
    arrangedKey.current = '';
    const timer = setTimeout(() => setDrawn((latest) => (latest === drawn ? null : latest)), keptMs);
    return () => clearTimeout(timer);
  }, [choice]);
  // A layout that is under way finishes before the latest drawing is laid out. If each change cancelled it, no layout
  // would ever finish while services come and go all the time.
  useEffect(() => {
    if (drawing === null) {
      end();
      arrangedKey.current = '';
      setDrawn(null);
    } else if (!isHeld && !endCurrent.current && arrangedKey.current !== key) {
      arrangedKey.current = key;
      endCurrent.current = arrange(drawing, (layout) => {
        endCurrent.current = null;
        setDrawn({ drawing, layout });
      });
    }
  }, [key, drawn, isHeld, choice]);
  useEffect(() => end, []);
  return drawn;
}
