/**
 * The first lines of the example programs that the pages offer to copy. The packages are not published yet, so the
 * programs use the files of a checkout. Import the packages here once they are on npm and PyPI.
 */
export const imports = {
  CLI: '# in a checkout of Manifest',
  Python: `import sys
sys.path.append("clients/python/src")  # in a checkout of Manifest
from chora_manifest_client import ManifestClient`,
  TypeScript: typeScriptImport('ManifestClient'),
} as const;

export function typeScriptImport(...names: readonly string[]): string {
  return `// in a checkout of Manifest; elsewhere from 'chora-manifest-client'
import { ${names.join(', ')} } from './dist/client/index.js';`;
}
