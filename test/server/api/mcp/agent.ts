import { Client, StreamableHTTPClientTransport, type Transport } from '@modelcontextprotocol/client';
import { onTestFinished } from 'vitest';

export const revisions = ['2025-11-25', '2026-07-28'] as const;

/** The SDK's client, until the test ends. */
export async function connectAgent(to: string | Transport, revision = '2026-07-28', headers = {}) {
  const options = revision === '2026-07-28' ? { versionNegotiation: { mode: { pin: revision } } } : {};
  const client = new Client({ name: 'agent', version: '1.0.0' }, options);
  const updates: { uri: string; atMs: number }[] = [];
  const note = (uri: string) => void updates.push({ uri, atMs: Date.now() });
  client.setNotificationHandler('notifications/resources/updated', ({ params }) => note(params.uri));
  client.setNotificationHandler('notifications/resources/list_changed', () => note('list'));
  onTestFinished(() => client.close());
  await client.connect(
    typeof to === 'string'
      ? (new StreamableHTTPClientTransport(new URL(to), { requestInit: { headers } }) as Transport)
      : to,
  );
  // biome-ignore lint/suspicious/noExplicitAny: tests look into results of many shapes
  const ask = async (name: string, input = {}): Promise<any> => {
    const { structuredContent, isError } = await client.callTool({ name, arguments: input });
    return { ...(structuredContent as object), ...(isError && { isError }) };
  };
  return { client, ask, updates };
}
