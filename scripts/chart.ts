/** `npm run tool -- docs:kubernetes` runs this file. It is separate from `npm run docs`, because it needs Helm. */
import { writeFileSync } from 'node:fs';
import { plainManifests, plainManifestsFile } from '../test/harness/helm.ts';

writeFileSync(plainManifestsFile, plainManifests());
