import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import type { Line } from './drawing.ts';
import { LinePaths } from './lines.ts';
import { ServiceLink } from './service-link.tsx';
import type { GraphService, OutageImpact } from './shown-graph.ts';
import type { Drawn } from './use-layout.ts';
import './diagram.css';

interface DiagramProps {
  readonly drawn: Drawn;
  readonly services: ReadonlyMap<string, GraphService>;
  readonly selected: string | null;
  /**
   * The diagram highlights the effects of this outage: that of the service under the pointer, or else of the selected
   * service.
   */
  readonly outage: OutageImpact | null;
  /** The URL parameters that the links to services keep. */
  readonly query: Readonly<Record<string, string>>;
  /**
   * The component calls this with the name of a service when the pointer reaches it, and with `null` when the pointer
   * leaves it.
   */
  readonly onPoint: (name: string | null) => void;
}

const minColumnWidth = 150;
/** The last column is as wide as its longest name, within these bounds in pixels. */
const [minLastWidth, maxLastWidth] = [140, 400];
const [minZoom, maxZoom, zoomStep] = [0.2, 2, 1.4];

/** The mouse must move this many pixels to drag the diagram. A shorter movement counts as a click. */
const dragFrom = 4;

/**
 * Draws the dependency graph for users with a pointer. Keyboard users and screen readers get the same content from the
 * list of start-up steps.
 */
export function Diagram({ drawn, services, selected, outage, query, onPoint }: DiagramProps) {
  const { drawing, layout } = drawn;
  const area = useRef<HTMLElement>(null);
  const availableWidth = useWidth(area);
  const { zoom, zoomBy } = useZoom(area);
  const gaps = drawing.columns.length - 1;
  const longest = Math.max(minLastWidth, ...(drawing.columns.at(-1)?.names ?? []).map(widthOfName));
  const lastColumnWidth = Math.min(maxLastWidth, longest);
  const columnWidth = Math.max(minColumnWidth, gaps > 0 ? (availableWidth - lastColumnWidth) / gaps : 0);
  const width = gaps * columnWidth + lastColumnWidth;
  const widthIn = (column = 0) => (column < gaps ? columnWidth - 24 : lastColumnWidth);
  const shownWidth = (name: string) => Math.min(widthOfName(name), widthIn(layout.places[name]?.column));
  const paths = new LinePaths(layout, columnWidth, shownWidth);

  // Remember whether the user has scrolled or dragged the diagram. Each service that comes or goes causes a new layout,
  // which must then not scroll back to the selected service.
  const isMoved = useRef(false);
  const moved = () => {
    isMoved.current = true;
  };
  useLayoutEffect(() => {
    isMoved.current = false;
  }, [selected, query.show]);
  useLayoutEffect(() => {
    const place = selected === null || isMoved.current ? undefined : layout.places[selected];
    if (place) reveal(area.current, place.column * columnWidth * zoom, place.y * zoom, lastColumnWidth * zoom);
  }, [selected, drawn]);

  return (
    <div class="diagram" onWheelCapture={moved} onPointerDownCapture={moved} onKeyDownCapture={moved}>
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: the keyboard needs the focus to scroll it */}
      <section class="area" ref={area} aria-label="Diagram" tabIndex={0} {...useDragging(area)}>
        <div aria-hidden="true" style={sizeOf(width * zoom, layout.height * zoom + 28)}>
          <div class="steps">
            {drawing.columns.map(({ step }, column) => (
              <span key={step} style={{ left: `${column * columnWidth * zoom}px` }}>
                Step {step}
              </span>
            ))}
          </div>
          <div
            class={`sheet ${outage ? 'shows-outage' : ''}`}
            style={{ ...sizeOf(width, layout.height), transform: `scale(${zoom})` }}
            // Only real movement counts. Browsers also send `pointerover` when the diagram changes under a resting
            // pointer.
            onPointerMove={({ target }) => onPoint(serviceAt(target))}
            onPointerLeave={() => onPoint(null)}
          >
            <svg width={width} height={layout.height}>
              {linesByLook(drawing.lines, services, outage).map(([look, lines]) => (
                <path key={look} class={look} d={paths.of(lines)} />
              ))}
            </svg>
            {Object.entries(layout.places).map(([name, { column, y }]) => (
              <ServiceLink
                key={name}
                name={name}
                service={services.get(name)}
                outage={outage}
                query={query}
                tabIndex={-1}
                style={{
                  left: `${column * columnWidth}px`,
                  top: `${y - 12}px`,
                  maxWidth: `${widthIn(column)}px`,
                }}
              />
            ))}
          </div>
        </div>
      </section>
      <div class="zoom">
        <button type="button" class="button" aria-label="Zoom out" onClick={() => zoomBy(1 / zoomStep)}>
          −
        </button>
        <button type="button" class="button" aria-label="Zoom in" onClick={() => zoomBy(zoomStep)}>
          +
        </button>
      </div>
    </div>
  );
}

const looks = ['', 'needed', 'missing', 'cycle', 'affected', 'down'] as const;

/** Groups the lines by their CSS class. Later groups are drawn on top of earlier groups. */
function linesByLook(
  lines: readonly Line[],
  services: ReadonlyMap<string, GraphService>,
  outage: OutageImpact | null,
): readonly (readonly [string, readonly Line[]])[] {
  const look = ({ from, to }: Line): (typeof looks)[number] => {
    if (outage === null) {
      const [first, second] = [services.get(from), services.get(to)];
      if (first?.icon === 'missing') return 'missing';
      if (first?.isDown || first?.calls.some(({ callers }) => callers.includes(to))) return 'down';
      if (second?.calls.some(({ unreached }) => unreached.includes(from))) return 'down';
      // A line between two services of the same start-up step is part of a dependency cycle.
      return first?.step === second?.step ? 'cycle' : '';
    }
    const { name, affected, needed } = outage;
    if ((from === name || affected.has(from)) && affected.has(to)) return 'affected';
    return (to === name || needed.has(to)) && needed.has(from) ? 'needed' : '';
  };
  return looks.map((each) => [each, lines.filter((line) => look(line) === each)]);
}

const context = document.createElement('canvas').getContext('2d');
// Names are measured in bold, because that is how the diagram shows the services that an outage affects.
if (context) context.font = `600 13px ${getComputedStyle(document.documentElement).fontFamily}`;

function sizeOf(width: number, height: number) {
  return { width: `${width}px`, height: `${height}px` };
}

/** Returns the width of a service's label in pixels, including its icon and padding. */
function widthOfName(name: string): number {
  return (context?.measureText(name).width ?? 100) + 36;
}

function serviceAt(target: EventTarget | null): string | null {
  return (target instanceof Element && target.closest<HTMLElement>('[data-name]')?.dataset.name) || null;
}

type Area = { readonly current: HTMLElement | null };

function useWidth(area: Area): number {
  const [width, setWidth] = useState(0);
  useLayoutEffect(() => {
    if (!area.current) return;
    // Measure at once, because the ResizeObserver reports too late for the first frame.
    setWidth(area.current.clientWidth);
    const observer = new ResizeObserver(() => setWidth(area.current?.clientWidth ?? 0));
    observer.observe(area.current);
    return () => observer.disconnect();
  }, []);
  return width;
}

function useZoom(area: Area) {
  const [zoom, setZoom] = useState(1);
  const scrollTo = useRef<{ readonly left: number; readonly top: number } | null>(null);
  const zoomBy = (factor: number, point?: { readonly x: number; readonly y: number }) => {
    const next = Math.min(maxZoom, Math.max(minZoom, zoom * factor));
    if (!area.current) return;
    const { scrollLeft, scrollTop, clientWidth, clientHeight } = area.current;
    const { x, y } = point ?? { x: clientWidth / 2, y: clientHeight / 2 };
    scrollTo.current = { left: ((scrollLeft + x) * next) / zoom - x, top: ((scrollTop + y) * next) / zoom - y };
    setZoom(next);
  };
  useLayoutEffect(() => {
    if (scrollTo.current) area.current?.scrollTo(scrollTo.current);
  }, [zoom]);
  // The listener is added by hand with `passive: false`, so that it can stop the browser from zooming the whole page.
  useLayoutEffect(() => {
    const onWheel = (event: WheelEvent) => {
      if (!event.ctrlKey || !area.current) return;
      event.preventDefault();
      const { left, top } = area.current.getBoundingClientRect();
      zoomBy(Math.exp(-event.deltaY / 300), { x: event.clientX - left, y: event.clientY - top });
    };
    area.current?.addEventListener('wheel', onWheel, { passive: false });
    return () => area.current?.removeEventListener('wheel', onWheel);
  }, [zoom]);
  return { zoom, zoomBy };
}

/** Returns the handlers that let the mouse drag the diagram. On a touch screen, the browser scrolls it without help. */
function useDragging(area: Area) {
  const start = useRef<{ readonly x: number; readonly y: number } | null>(null);
  return {
    onPointerDown: ({ pointerType, button, clientX, clientY }: PointerEvent) => {
      if (!area.current || pointerType !== 'mouse' || button !== 0) return;
      start.current = { x: clientX + area.current.scrollLeft, y: clientY + area.current.scrollTop };
    },
    onPointerMove: ({ buttons, pointerId, clientX, clientY }: PointerEvent) => {
      if (!area.current || !start.current || buttons !== 1) return;
      const [left, top] = [start.current.x - clientX, start.current.y - clientY];
      const distance = Math.hypot(left - area.current.scrollLeft, top - area.current.scrollTop);
      // Capturing the pointer prevents a click on a link when the button is released after a drag.
      if (!area.current.hasPointerCapture(pointerId) && distance >= dragFrom) area.current.setPointerCapture(pointerId);
      if (area.current.hasPointerCapture(pointerId)) area.current.scrollTo(left, top);
    },
    onPointerUp: () => {
      start.current = null;
    },
  };
}

/** Scrolls the given point to the middle of the area, unless the point is already visible. */
function reveal(area: HTMLElement | null, x: number, y: number, width: number): void {
  if (!area) return;
  const { scrollLeft, scrollTop, clientWidth, clientHeight } = area;
  const isVisible =
    x >= scrollLeft && x < scrollLeft + clientWidth - width && y >= scrollTop && y < scrollTop + clientHeight;
  if (!isVisible) area.scrollTo(x - clientWidth / 2, y - clientHeight / 2);
}
