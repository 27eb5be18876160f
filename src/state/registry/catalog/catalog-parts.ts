import type { Dependents } from './dependents.ts';
import type { RowReader } from './rows.ts';

/** What all services of a catalog share. */
export interface CatalogParts {
  readonly rows: RowReader;
  readonly dependents: Dependents;
  /** The sum of the distinct tags, versions and other values of all services. */
  values: number;
  /** The sum of the further environments of all services. */
  furtherEnvironments: number;
}
