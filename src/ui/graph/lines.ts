import { type Drawing, keyOf, type Layout, type Line, serviceHeight } from './drawing.ts';

/** Lines run straight for at least this long in each column that they pass. */
const minStraightWidth = 100;
const loopWidth = 40;

/** Draws lines for columns of a width. */
export class LinePaths {
  readonly #layout: Layout;
  readonly #columnWidth: number;
  readonly #nameWidth: (name: string) => number;
  /** By column. */
  readonly #names: { readonly y: number; readonly width: number }[][] = [];

  /** @param nameWidth where the line of a service begins, from the left of its column */
  constructor(layout: Layout, columnWidth: number, nameWidth: (name: string) => number) {
    this.#layout = layout;
    this.#columnWidth = columnWidth;
    this.#nameWidth = nameWidth;
    for (const [name, { column, y }] of Object.entries(layout.places)) {
      this.#names[column] ??= [];
      this.#names[column].push({ y, width: nameWidth(name) });
    }
  }

  /** The path of an SVG element for several lines. */
  of(lines: Drawing['lines']): string {
    return lines.map((line) => this.#pathOf(line)).join('');
  }

  #pathOf(line: Line): string {
    const [from, to] = [this.#layout.places[line.from], this.#layout.places[line.to]];
    if (!from || !to) return '';
    let x = from.column * this.#columnWidth + this.#nameWidth(line.from);
    if (from.column === to.column) {
      // The same in both directions, so that the dashes of both lines match.
      const end = to.column * this.#columnWidth + this.#nameWidth(line.to);
      const [[x1, y1], [x2, y2]] =
        from.y < to.y
          ? [
              [x, from.y],
              [end, to.y],
            ]
          : [
              [end, to.y],
              [x, from.y],
            ];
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

  /** A line turns only behind the names that are in its way. Otherwise they would hide it. */
  #straightWidth(column: number, fromY: number, toY: number): number {
    const [top, bottom] = [Math.min(fromY, toY) - serviceHeight / 2, Math.max(fromY, toY) + serviceHeight / 2];
    let widest = minStraightWidth;
    for (const { y, width } of this.#names[column] ?? []) if (y > top && y < bottom) widest = Math.max(widest, width);
    return widest;
  }
}
