// The programs of the installation append to one file, whose order is therefore the order of their actions.
// `journal.ts` describes the entries.
import { appendFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';

export const { JOURNAL: path, PROGRAM: program, PROGRAM_ENVIRONMENT: environment } = process.env;

export const note = (entry) => appendFileSync(path, `${JSON.stringify({ program, ...entry })}\n`);

/** Runs each action every two seconds with a new id, and notes its outcome. The returned function ends that. */
export function repeatAll(actions) {
  let isStopped = false;
  const loops = Object.entries(actions).map(async ([action, act]) => {
    for (let count = 0; !isStopped; await sleep(2_000)) {
      const [id, fromMs] = [`${program}-${count++}`, Date.now()];
      const outcome = await act(id).then(
        (reached) => ({ type: 'done', reached }),
        (error) => ({ type: 'failed', error: `${error} ${error.cause ?? ''}` }),
      );
      note({ action, id, fromMs, toMs: Date.now(), ...outcome });
    }
  });
  return () => {
    isStopped = true;
    return Promise.all(loops);
  };
}
