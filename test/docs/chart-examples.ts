import { readFileSync } from 'node:fs';
import { parse, parseAllDocuments } from 'yaml';

function blockUnder(language: string, heading: string, page: string, position: number): string {
  const sections = readFileSync(new URL(`../../docs/${page}`, import.meta.url), 'utf8').split(/^#+ /m);
  const section = sections.find((each) => each.startsWith(`${heading}\n`)) ?? '';
  const [, code] = [...section.matchAll(new RegExp(`^\`{3}${language}\\n(.*?)^\`{3}$`, 'gms'))][position] ?? [];
  if (!code) throw new Error(`${page} has no ${language} block number ${position + 1} under "${heading}".`);
  return code;
}

/** Returns the text of a YAML block of the manual. */
export const yamlUnder = (heading: string, page = 'kubernetes.md', position = 0): string =>
  blockUnder('yaml', heading, page, position);

/** Returns the lines of a shell block of kubernetes.md. */
export const commandsUnder = (heading: string, position = 0): string[] =>
  blockUnder('sh', heading, 'kubernetes.md', position).trim().split('\n');

/** Moves the absolute paths of a container's script below the directory that stands for the container's root. */
export const belowRoot = (script: string, root: string): string =>
  script.replaceAll(/(?<=\s)\/(?=var|run|tmp)/g, `${root}/`);

export const objectsIn = (text: string) => parseAllDocuments(text).flatMap((document) => document.toJS() ?? []);

const placement = {
  nodeSelector: { pool: 'system' },
  tolerations: [{ key: 'dedicated', operator: 'Exists' }],
  podAnnotations: { 'example.com/team': 'platform' },
  podLabels: { team: 'platform' },
  priorityClassName: 'system-cluster-critical',
  extraVolumes: [{ name: 'certificate', secret: { secretName: 'certificate' } }],
  extraVolumeMounts: [{ name: 'certificate', mountPath: '/run/certificate' }],
};

/** These sets of values are the examples of the manual, and further sets that reach the other branches of the templates. */
export const valueSets = {
  'the defaults': parse(yamlUnder('Install')),
  'workload identity': { members: { jwtIssuers: parse(yamlUnder('Kubernetes', 'workloads.md'))['jwt-issuers'] } },
  'the sync': parse(yamlUnder('The sync')),
  'the sync with workload identity': parse(yamlUnder('The sync with workload identity')),
  'the sync without members': parse(yamlUnder('The sync without members')),
  dns: parse(yamlUnder('DNS')),
  'a load balancer': parse(yamlUnder('Machines outside Kubernetes')),
  'a restore': parse(yamlUnder('Restore a backup')),
  'a recovery': parse(yamlUnder('Recover from one volume')),
  'ids from the platform': { userId: null, groupId: null, members: { service: { type: 'NodePort' } } },
  'one open member': {
    members: { replicas: 1, secure: false, antiAffinity: 'none' },
    sync: { enabled: true, source: 'dev' },
  },
  'unusual values': {
    image: { repository: 'localhost:5000/manifest', tag: '1.10', pullPolicy: 'Always', pullSecrets: ['images'] },
    clusterDomain: 'k8s.example',
    userId: 1_000_650_000,
    groupId: 0,
    members: {
      ...placement,
      replicas: 5,
      join: true,
      existingSecret: 'keys',
      sharedToken: true,
      allowedHosts: ['registry.example.com'],
      env: { MANIFEST_MAX_INSTANCES: 3_000_000, MANIFEST_VALIDATE_DEPENDENCIES: true, MANIFEST_LOG_LEVEL: 'debug' },
      resources: { limits: { memory: '1.5Gi' } },
      storage: { className: 'fast', data: '20Gi', backups: '1Ti' },
      antiAffinity: 'preferred',
      topologyKey: 'topology.kubernetes.io/zone',
      initContainers: [{ name: 'restore', command: ['sh', '-c', 'true'] }],
    },
    sync: {
      ...placement,
      enabled: true,
      source: '1',
      replicas: 2,
      extraArgs: ['--unknown-after=30m'],
      namespaces: ['shop', '123'],
      importNamespaces: ['shop', 'no'],
      tokenSecret: 'keys',
      caSecret: 'ca',
    },
  },
} satisfies Record<string, object>;
