import { readFile } from 'node:fs/promises';
import { replaceFile } from '../../shared/base/runtime/replace-file.ts';
import type { ClientPartition } from '../../shared/model/client-partition.ts';
import type { LookupEnvironment } from '../host-environment.ts';
import { parseObject } from '../json.ts';
import { readAnswers, type SavedAnswer, writeAnswers } from './answer-file.ts';

/** Keeps the remembered answers and the agent's latest cut through a restart. The cut has times of the wall clock here. */
export interface MemoryStore {
  /** How the log names the store. */
  readonly file: string;
  readAnswers(): Promise<{ readonly answers: readonly SavedAnswer[]; readonly isDamaged: boolean }>;
  writeAnswers(answers: readonly SavedAnswer[]): Promise<void>;
  /** Returns `null` if no cut is saved, or if it cannot be read. */
  readCut(): Promise<ClientPartition | null>;
  writeCut(cut: ClientPartition): Promise<void>;
}

/** The cut has a small file of its own, because it is written again and again while it lasts. */
export function memoryStoreAt(file: string, environment: LookupEnvironment | undefined): MemoryStore {
  const cutFile = `${file}.cut`;
  return {
    file,
    readAnswers: () => readAnswers(file, environment),
    writeAnswers: (answers) => writeAnswers(file, answers, environment),
    async readCut() {
      const { fromMs, untilMs } = parseObject(await readFile(cutFile).catch(() => ''));
      return typeof fromMs === 'number' && typeof untilMs === 'number' ? { fromMs, untilMs } : null;
    },
    writeCut: (cut) => replaceFile(cutFile, JSON.stringify(cut)),
  };
}
