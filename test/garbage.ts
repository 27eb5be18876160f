import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

setFlagsFromString('--expose-gc');
const collect = runInNewContext('gc') as () => void;

/** Whether something still refers to the object. To be polled: a `WeakRef` keeps its object until the end of the turn. */
export function isKept(reference: WeakRef<object>): boolean {
  collect();
  return reference.deref() !== undefined;
}

/** Bytes of the heap, without garbage. */
export function heapUsed(): number {
  collect();
  return process.memoryUsage().heapUsed;
}
