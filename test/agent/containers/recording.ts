import { join } from 'node:path';
import type { EngineEvent, InspectedContainer, ListedContainer } from '../../../src/agent/containers/engine.ts';

/** Podman can respond with status 500 while it removes a container. */
export type Inspection = InspectedContainer | null | 'failed';

/** One line of a recording of a real engine. `test/process/containers/recorder.ts` writes these lines. */
export type RecordedLine =
  | { readonly event: EngineEvent }
  | { readonly id: string; readonly inspected: Inspection }
  | { readonly list: readonly ListedContainer[] }
  /** The end of a step, with the containers that responded to a request then. */
  | { readonly step: string; readonly answering: readonly string[] };

export const recordingOf = (engine: string): string => join(import.meta.dirname, 'recordings', `${engine}.jsonl`);
