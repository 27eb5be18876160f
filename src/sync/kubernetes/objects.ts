/** This file declares the parts of Kubernetes objects that the sync uses, and the labels that control the sync. */

export const labels = {
  export: 'chora-manifest/export',
  import: 'chora-manifest/import',
  port: 'chora-manifest/port',
  environment: 'chora-manifest/environment',
  shared: 'chora-manifest/shared',
  version: 'app.kubernetes.io/version',
  serviceName: 'kubernetes.io/service-name',
  managedBy: 'endpointslice.kubernetes.io/managed-by',
} as const;

/** This name is the value of the label `managedBy` on the sync's EndpointSlices, and the sync's field manager. */
export const manager = 'chora-manifest';

/** This annotation names the source of the sync that wrote an EndpointSlice. */
export const sourceAnnotation = 'chora-manifest/source';

export type Resource = 'services' | 'endpointslices';

export interface KubernetesObject {
  readonly metadata: {
    readonly name: string;
    readonly namespace: string;
    readonly uid?: string | undefined;
    readonly resourceVersion?: string;
    readonly creationTimestamp?: string;
    readonly deletionTimestamp?: string;
    readonly labels?: Readonly<Record<string, string>>;
    readonly annotations?: Readonly<Record<string, string>>;
    readonly ownerReferences?: readonly {
      readonly apiVersion: string;
      readonly kind: string;
      readonly name: string;
      readonly uid: string | undefined;
    }[];
  };
}

export interface Port {
  readonly name?: string | undefined;
  readonly port?: number | undefined;
  readonly protocol?: string | undefined;
  readonly appProtocol?: string | undefined;
}

export interface Service extends KubernetesObject {
  readonly spec: {
    readonly type?: string;
    readonly selector?: Readonly<Record<string, string>>;
    readonly ports?: readonly Port[];
    readonly ipFamilies?: readonly string[];
  };
  readonly status?: {
    readonly loadBalancer?: { readonly ingress?: readonly { readonly ip?: string; readonly hostname?: string }[] };
  };
}

export interface SliceEndpoint {
  readonly addresses: readonly string[];
  readonly conditions?: { readonly ready?: boolean; readonly serving?: boolean; readonly terminating?: boolean };
  readonly targetRef?: { readonly name?: string; readonly uid?: string };
  readonly nodeName?: string;
  readonly zone?: string;
}

export interface EndpointSlice extends KubernetesObject {
  readonly addressType: string;
  readonly ports?: readonly Port[] | null;
  readonly endpoints?: readonly SliceEndpoint[] | null;
}

/** Returns `NAMESPACE/NAME`. */
export function keyOf({ metadata }: KubernetesObject): string {
  return `${metadata.namespace}/${metadata.name}`;
}

/** Returns the key of the Service to which a slice belongs. */
export function serviceKeyOf({ metadata }: EndpointSlice): string {
  return `${metadata.namespace}/${metadata.labels?.[labels.serviceName] ?? ''}`;
}

/** Returns the API path of a collection. Without a namespace, the collection spans the whole cluster. */
export function pathOf(resource: Resource, namespace: string | null): string {
  const group = resource === 'services' ? '/api/v1' : '/apis/discovery.k8s.io/v1';
  return `${group}${namespace === null ? '' : `/namespaces/${namespace}`}/${resource}`;
}
