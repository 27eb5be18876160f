import { useEffect, useRef, useState } from 'preact/hooks';
import type { Drawing, Layout } from './drawing.ts';

export interface Drawn {
  readonly drawing: Drawing;
  readonly layout: Layout;
}

/** Time until another attempt if the file of the worker cannot be read. */
const retryMs = 2_000;

/** So long, the diagram of the choice before stays. Most layouts are ready earlier, and the page does not flash. */
const keptMs = 500;

/** Arranges a drawing in a worker. @returns a function that ends it */
function arrange(drawing: Drawing, show: (layout: Layout) => void): () => void {
  const worker = new Worker(new URL('./layout-worker.ts', import.meta.url), { type: 'module', name: 'layout' });
  let end = () => worker.terminate();
  worker.onmessage = ({ data }: MessageEvent<Layout>) => {
    worker.terminate();
    show(data);
  };
  worker.onerror = (event) => {
    // An exception would happen again.
    if (event instanceof ErrorEvent) return;
    const timer = setTimeout(() => {
      end = arrange(drawing, show);
    }, retryMs);
    end = () => clearTimeout(timer);
  };
  worker.postMessage(drawing);
  return () => end();
}

// The member that serves the file of the worker can fail before the graph is opened. By then, the browser has the file.
arrange({ columns: [], lines: [] }, () => undefined);

/**
 * @param isHeld while it is true, services keep their places
 * @param choice what somebody has chosen to see. A layout for another choice is of no use
 * @returns the last layout while a new one is made; `null` before the first, and without a drawing
 */
export function useLayout(drawing: Drawing | null, isHeld: boolean, choice: string | null): Drawn | null {
  const [drawn, setDrawn] = useState<Drawn | null>(null);
  // The status of services changes often, and what is drawn seldom.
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
  // The latest drawing follows when the layout under way is ready. If services come and go all the time, none would be otherwise.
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
