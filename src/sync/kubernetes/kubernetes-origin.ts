import type { Origin } from '../origin.ts';
import { withHint } from '../origin-error.ts';
import { Exporter, type ExporterOptions } from './exporter.ts';
import { Importer, type ImporterOptions } from './importer.ts';
import type { KubernetesApi } from './kubernetes-api.ts';
import { WatchedLists } from './watched-lists.ts';

export interface KubernetesSettings extends Pick<ExporterOptions, 'source' | 'readSource' | 'removeAfterMs'> {
  readonly api: Pick<KubernetesApi, 'list' | 'watch'>;
  /** See `OpenSourceRequest.origin`. */
  readonly identity: string | undefined;
  /** An empty list stands for all namespaces. */
  readonly exportFrom: readonly string[];
  /** The sync only exports if these settings are absent. */
  readonly imports?: Pick<ImporterOptions, 'api' | 'view' | 'namespaces'> | undefined;
}

/** Returns the origin that exports labelled Services. It also imports, because both directions share their watches. */
export function kubernetesOrigin({ api, identity, exportFrom, imports, ...settings }: KubernetesSettings): Origin {
  return {
    source: { kind: 'kubernetes', origin: identity },
    problemOf: withHint,
    async follow(context) {
      const { report, holder, log, signal } = context;
      const lists = new WatchedLists(api, context);
      const namespaces = exportFrom.length > 0 ? exportFrom : [null];
      const exporter = new Exporter({ ...settings, lists, report, namespaces, log });
      const importer = imports && new Importer({ ...imports, lists, holder, source: settings.source, log });
      await Promise.all([exporter.run(signal), importer?.run(signal)]);
    },
  };
}
