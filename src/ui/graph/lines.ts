import { type Drawing, keyOf, type Layout, type Line, serviceHeight } from './drawing.ts';

/** A line runs straight for at least this many pixels in each column before it turns. */
const minStraightWidth = 100;
const loopWidth = 40;

/** Computes the SVG paths for the lines of a layout, for a given width of the columns. */
export class LinePaths {
  readonly #layout: Layout;
  readonly #columnWidth: number;
  readonly #nameWidth: (name: string) => number;
  /** This array has one list for each column, with the vertical position and the width of every name in it. */
  readonly #names: { readonly y: number; readonly width: number }[][] = [];

  /** @param nameWidth returns the width of a service's label, at whose right end the lines of the service begin */
  constructor(layout: Layout, columnWidth: number, nameWidth: (name: string) => number) {
    this.#layout = layout;
    this.#columnWidth = columnWidth;
    this.#nameWidth = nameWidth;
    for (const [name, { column, y }] of Object.entries(layout.places)) {
      this.#names[column] ??= [];
      this.#names[column].push({ y, width: nameWidth(name) });
    }
  }

  /** Returns the `d` attribute of one SVG path that draws all these lines. */
  of(lines: Drawing['lines']): string {
    return lines.map((line) => this.#pathOf(line)).join('');
  }

  #pathOf(line: Line): string {
    const [from, to] = [this.#layout.places[line.from], this.#layout.places[line.to]];
    if (!from || !to) return '';
    let x = from.column * this.#columnWidth + this.#nameWidth(line.from);
    if (from.column === to.column) {
      // Always draw from top to bottom, so that the dashes of the two opposite lines of a cycle lie on top of each
      // other.
      const end = to.column * this.#columnWidth + this.#nameWidth(line.to);
      const [x1, y1, x2, y2] = from.y < to.y ? [x, from.y, end, to.y] : [end, to.y, x, from.y];
      const side = Math.max(x, end) + loopWidth;
      return `M${x1} ${y1}C${side} ${y1} ${side} ${y2} ${x2} ${y2}`;
    }
    let { y } = from;
    let path = `M${x} ${y}`;
    const stops = [...(this.#layout.passes[keyOf(line)] ?? []), to.y];
    stops.forEach((nextY, i) => {
      const nextX = (from.column + i + 1) * this.#columnWidth;
      x = Math.max(x, nextX - this.#columnWidth + this.#straightWidth(from.column + i, y, nextY));
      const middle = (x + nextX) / 2;
      path += `H${x}C${middle} ${y} ${middle} ${nextY} ${nextX} ${nextY}`;
      [x, y] = [nextX, nextY];
    });
    return path;
  }

  /**
   * Returns how far a line must run straight in a column before it turns. The line turns only after the names that are
   * in its way, because those names would hide it.
   */
  #straightWidth(column: number, fromY: number, toY: number): number {
    const [top, bottom] = [Math.min(fromY, toY) - serviceHeight / 2, Math.max(fromY, toY) + serviceHeight / 2];
    let widest = minStraightWidth;
    for (const { y, width } of this.#names[column] ?? []) if (y > top && y < bottom) widest = Math.max(widest, width);
    return widest;
  }
}
