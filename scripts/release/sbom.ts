/**
 * This file writes the software bill of materials (SBOM) in the format CycloneDX 1.6. The SBOM has no time and no serial
 * number, so two builds of a commit give the same file.
 */

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { byPurl, type Component, npmPurl } from './components.ts';
import { linksOf, owner } from './owner.ts';

export const sbomFile = 'dist/sbom.cdx.json';

interface Entry extends Pick<Component, 'type' | 'name' | 'version' | 'purl' | 'cpe'> {
  readonly 'bom-ref': string;
  readonly licenses: readonly [{ readonly expression: string }];
  readonly evidence: { readonly occurrences: readonly { readonly location: string }[] };
}

function entryOf({ licence, places, notice: _notice, ...identity }: Component): Entry {
  return {
    'bom-ref': identity.purl,
    ...identity,
    licenses: [{ expression: licence }],
    evidence: { occurrences: places.map((location) => ({ location })) },
  };
}

const textOf = (sbom: object): string => `${JSON.stringify(sbom, null, 2)}\n`;

/** Returns the SBOM of the npm package. */
export function sbomOf(
  { name, version, license }: Readonly<Record<'name' | 'version' | 'license', string>>,
  components: readonly Component[],
): string {
  const purl = npmPurl(name, version);
  const links = linksOf(owner);
  const externalReferences = links && [
    { type: 'vcs', url: links.repository },
    { type: 'security-contact', url: links.securityContact },
  ];
  const licenses = [{ expression: license }];
  return textOf({
    $schema: 'http://cyclonedx.org/schema/bom-1.6.schema.json',
    bomFormat: 'CycloneDX',
    specVersion: '1.6',
    version: 1,
    metadata: {
      component: { 'bom-ref': purl, type: 'application', name, version, purl, licenses, externalReferences },
    },
    components: components.map(entryOf),
  });
}

/** Returns the SBOM of a program with its own Node.js. */
export function sbomWithRuntime(program: string, runtime: Component): string {
  const sbom: { readonly components: readonly Entry[] } = JSON.parse(readFileSync(join(program, sbomFile), 'utf8'));
  return textOf({ ...sbom, components: [...sbom.components, entryOf(runtime)].sort(byPurl) });
}
