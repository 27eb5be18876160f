import dnsPacket from 'dns-packet';

/**
 * Adds the addresses of the host to a response that ends with a CNAME record, because the C library does not ask for them.
 * @param ask returns the response of a recursor to a query for the host, or `null` if there is none
 */
export async function withAliasResolved(
  response: Buffer,
  type: 'A' | 'AAAA',
  ask: (host: string, query: Buffer, isTcp: boolean) => Promise<Buffer | null>,
): Promise<Buffer> {
  const packet = dnsPacket.decode(response);
  const { answers = [] } = packet;
  const alias = answers.at(-1);
  if (alias?.type !== 'CNAME') return response;
  const questions = [{ type, name: alias.data }];
  const query = dnsPacket.encode({ type: 'query', flags: dnsPacket.RECURSION_DESIRED, questions });
  let found = await ask(alias.data, query, false);
  if (found && found.readUInt16BE(2) & dnsPacket.TRUNCATED_RESPONSE) found = await ask(alias.data, query, true);
  if (!found) return response;
  const added = (dnsPacket.decode(found).answers ?? []).filter((each) => each.type === type || each.type === 'CNAME');
  return dnsPacket.encode({ ...packet, answers: [...answers, ...added] });
}
