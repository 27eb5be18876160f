import protobuf from 'protobufjs';
import { sparseObject } from '../../../shared/base/sparse-objects.ts';

/**
 * Makes protobufjs decode all maps into objects from `sparseObject`. In ordinary objects, V8 allocates arrays for
 * numeric keys, and a Struct of 64 KB could take 64 MB.
 */
export function decodeMapsSparsely(namespace: protobuf.NamespaceBase): void {
  for (const nested of namespace.nestedArray) {
    if (nested instanceof protobuf.Namespace) decodeMapsSparsely(nested);
  }
  if (!(namespace instanceof protobuf.Type)) return;
  const maps = namespace.fieldsArray.filter(({ map }) => map).map(({ name }) => name);
  if (maps.length === 0) return;
  namespace.ctor = class extends namespace.ctor {
    constructor() {
      super();
      for (const name of maps) (this as Record<string, unknown>)[name] = sparseObject();
    }
  };
}
