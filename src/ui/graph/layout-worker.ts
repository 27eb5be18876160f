import type { Drawing } from './drawing.ts';
import { layoutOf } from './layout.ts';

/** A thousand services take longer than the page may block input. */
addEventListener('message', ({ data }: MessageEvent<Drawing>) => postMessage(layoutOf(data)));
