import type { ClientNode } from './messages.ts';

/** What an xDS client says about itself in its first request. */
export interface XdsPeer {
  /** The node's id as one short word, which cannot pass for a part of the advice that quotes it. It can be empty. */
  readonly nodeId: string;
  /** The node's id and the gRPC library, for the log and the list of watchers. */
  readonly agent: string;
  /** Unlike a gRPC client, Envoy uses no new or changed cluster until it has been sent the cluster's assignment. */
  readonly isEnvoy: boolean;
  /** It is empty if the client names no region. */
  readonly region: string;
  /** It is empty if the client names no zone. */
  readonly zone: string;
  /** A bootstrap file cannot set a header, so clients send their token as `node.metadata.token`. */
  readonly token: string | undefined;
}

const maxNodeIdCharacters = 64;
const maxAgentCharacters = 200;
const maxLocalityCharacters = 256;

export function peerOf(node: ClientNode | null): XdsPeer {
  const token = node?.metadata?.fields.findLast(({ key }) => key === 'token')?.value?.string_value.trim() || undefined;
  const library = `${node?.user_agent_name ?? ''} ${node?.user_agent_version ?? ''}`.trim();
  const agent = node?.id && library ? `${node.id} (${library})` : node?.id || library;
  return {
    nodeId: shownText(node?.id ?? '', token, maxNodeIdCharacters).replace(/[^\w.:~/@+=-]/g, '?'),
    agent: shownText(agent, token, maxAgentCharacters),
    isEnvoy: node?.user_agent_name === 'envoy',
    region: shortened(node?.locality?.region ?? '', maxLocalityCharacters),
    zone: shortened(node?.locality?.zone ?? '', maxLocalityCharacters),
    token,
  };
}

/** Prepares a client's text for a log or a terminal: it has a limited length, no control characters, and not the token. */
export function shownText(text: string, token: string | undefined, maxCharacters: number): string {
  const withoutToken = token === undefined ? text : text.replaceAll(token, '…');
  return shortened(
    withoutToken.slice(0, maxCharacters).replace(/[\p{Cc}\p{Bidi_Control}\p{Zl}\p{Zp}]/gu, ' '),
    maxCharacters,
  );
}

/** The result is a copy, because V8 keeps the whole text in memory as long as a slice of it exists. */
function shortened(text: string, maxCharacters: number): string {
  return Buffer.from(text.slice(0, maxCharacters)).toString();
}
