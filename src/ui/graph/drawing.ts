/** The input of the layout: services in columns, and a line from each service to each service that depends on it. */
export interface Drawing {
  readonly columns: readonly GraphColumn[];
  readonly lines: readonly Line[];
}

export interface GraphColumn {
  /** The number of the start-up step that this column shows. The first step is 1. */
  readonly step: number;
  readonly names: readonly string[];
}

export interface Line {
  readonly from: string;
  readonly to: string;
}

export interface Layout {
  readonly height: number;
  /** Maps the name of each service to its column and to the vertical position of its middle. */
  readonly places: Readonly<Record<string, GridPosition>>;
  /**
   * Maps the `keyOf` of a line to the vertical positions at which the line crosses the columns between its ends. A line
   * between two services of the same column has no entry.
   */
  readonly passes: Readonly<Record<string, readonly number[]>>;
}

export interface GridPosition {
  readonly column: number;
  readonly y: number;
}

/** The height of each service in the diagram, in pixels. */
export const serviceHeight = 27;

export function keyOf({ from, to }: Line): string {
  return `${from}>${to}`;
}
