/** This file has the DNS queries that host agents send over HTTP. */
import dnsPacket, { type RecordType } from 'dns-packet';
import { dnsQueryPath } from '../../src/shared/listeners/agent-protocol.ts';
import { jsonRequest, largeService, type Request, type Topic, times } from './requests.ts';

export function dnsRequest(name: string, type: RecordType): Request {
  const packet = dnsPacket.encode({ type: 'query', questions: [{ name, type }] });
  return jsonRequest('GET', `${dnsQueryPath}?dns=${packet.toString('base64url')}`);
}

export const dnsTopics: Record<string, Topic> = {
  // Half of the queries get the longest response. The others have names whose responses the member cannot share.
  'dns-over-http': {
    rest: () =>
      times(500, (i) => [
        dnsRequest(`${largeService}.service.consul`, 'SRV'),
        dnsRequest(`tag-${i}.${largeService}.service.consul`, 'SRV'),
      ]).flat(),
  },
};
