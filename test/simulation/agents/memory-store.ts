import type { SavedAnswer } from '../../../src/agent/memory/answer-file.ts';
import type { MemoryStore } from '../../../src/agent/memory/memory-store.ts';
import type { ClientPartition } from '../../../src/shared/model/client-partition.ts';

/** Stands for the files in which an agent keeps its remembered answers. */
export function simulatedMemoryStore(): MemoryStore {
  let answers: readonly SavedAnswer[] = [];
  let cut: ClientPartition | null = null;
  return {
    file: 'answers',
    readAnswers: async () => ({ answers, isDamaged: false }),
    async writeAnswers(saved) {
      answers = saved.map((answer) => ({ ...answer }));
    },
    readCut: async () => cut,
    async writeCut(saved) {
      cut = saved;
    },
  };
}
