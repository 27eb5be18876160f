import { expect, test } from 'vitest';
import { hideSecrets, lacksSecret, shownTarget, withoutHiddenParts } from '../../../src/shared/replicated/secrets.ts';

/** Each secret stands between two bars. */
test.each([
  'postgres://app:|hush|@db:5432/shop?sslmode=require',
  'redis://:|hush|@cache:6379/0',
  'HTTP://me@example.com:|p@ss:w0rd|@[fd00::7]:80/a@b',
  'amqp://app:|a/b+c#d?e f|@queue',
  'mongodb://app:|123456|@a:1,b:2/shop?authSource=admin',
  'https://|ghp_0123|@git.example/repo',
  'https://|ghp_0123:x-oauth-basic|@git.example/repo',
  'nats://|hush|@queue:4222',
  'app:|hush|@tcp(db:3306)/shop',
  '[app:|hush|@db]:5432',
  'http://[app:|hush|@web]:80',
  'jdbc:oracle:thin:scott/|tiger|@db:1521:orcl',
  'jdbc:sqlserver://db:1433;user=me@corp;password=|hush|;encrypt=true',
  'Server=db;Pwd=|two words|;Database=shop',
  'Endpoint=sb://bus/;SharedAccessKey=|a+b/c=|',
  "host=db password=|'two words'| dbname=shop",
  'http://web/up?full=1&token=|a;b|&api-key=|c|&key=|d|#access_token=|e|',
  'https://store/a?X-Amz-Credential=|a|&X-Amz-Signature=|b|&sig=|c|&clientSecret=|d|',
  'PGPASSWORD=|hush| psql --password=|hush| --api-key |sk-123| shop',
  'npx mcp-remote https://web/mcp --header "Authorization: Bearer |hush|" --header "X-Api-Key: |hush|"',
  'http://web/up?auth=|basically|&password=|basic|&token=|a=true|',
  'Get "http://app:|hush|@web/up?token=|hush|": EOF',
])('hides the secrets in %s', (marked) => {
  const shown = marked.replace(/\|[^|]+\|/g, '(hidden)');
  expect(hideSecrets(marked.replaceAll('|', ''))).toBe(shown);
  expect(hideSecrets(shown)).toBe(shown);
  expect(lacksSecret(shown)).toBe(true);
});

test.each([
  'postgresql://postgres@db:5432/shop?sslmode=verify-full&sslkey=/etc/db.key',
  'ssh://git@git.example:22/repo',
  'http://web:8080/@team/page?mail=a@b.example&tenant=0123456789abcdef0123',
  'http://[fd00::7]:80/a@b',
  'mongodb://a:1,b:2/shop?authSource=admin&appName=a@b',
  'amqp://queue?routing_key=orders&max_tokens=5&token_type=jwt&bypass=1&token=',
  'jdbc:hive2://hive:10000/shop;auth=noSasl',
  'hive://app@hive:10000/shop?auth=KERBEROS',
  'http://web/feed?withCredentials=true&require_token=false&auth=none',
  'mailto:team@example.com',
  'sip:alice@phone:5060',
  'docker run image:1.2@sha256:0123abcd',
  'npx -y @scope/server@1.2 --no-password shop --key db.pem',
  'API_KEY=$API_KEY server --token <token>',
  'Pass --token or set MANIFEST_TOKEN=$(cat file).',
  'Send the header "Authorization: Bearer TOKEN".',
  'invalid token: expired',
  'tool (hidden)',
])('leaves %s as it is', (text) => {
  expect(hideSecrets(text)).toBe(text);
  expect(lacksSecret(text)).toBe(false);
});

test('a target also hides a value that looks like a token, whatever its name is', () => {
  const shown = 'http://web/up?part=database-and-queue&v=2&code=(hidden)&(hidden)';
  expect(shownTarget(shown.replaceAll('(hidden)', 'Zm9vYmFyMTIzNDU2Nzg5MA=='))).toBe(shown);
  expect(lacksSecret(shown)).toBe(true);
});

test.each([
  '3f9a1c77d2b84e60a5c1e9f04b7d6a28',
  '5bf66975-d4c7-4bf5-bcc8-b8d8a82ea278',
  'Xk29fLq0Zp7sW3vBn8RtYe1u',
  'tok_7eK31HqLzjWDbrjtT4zdp9dc',
])('a target hides the segment %s of its path', (token) => {
  expect(shownTarget(`https://web:8443/ping/${token}/up?full=1`)).toBe('https://web:8443/ping/(hidden)/up?full=1');
  expect(lacksSecret(shownTarget(`https://web/${token}`))).toBe(true);
});

test.each([
  'http://web/actuator/health/readinessState',
  'http://web/payment-service-v2-health/checkHealthStatusV2',
  'http://web/api/2024-01-15-preview/grpc.health.v1.Health',
  'http://web/orders/12345678901234567890',
  'http://3f9a1c77d2b84e60a5c1e9f04b7d6a28.example/up',
])('the target %s stays as it is', (target) => {
  expect(shownTarget(target)).toBe(target);
});

test('a call by name keeps only the harmless parts of an address', () => {
  expect(withoutHiddenParts('http://a:(hidden)@web/v1?token=(hidden)&v=2')).toBe('http://web/v1?v=2');
  expect(withoutHiddenParts('http://web?token=(hidden)')).toBe('http://web');
});

test.each(['://a:', 'a:', '?a', 'pwd={', "pwd='", ' --a', 'x-', 'http://a', '@', 'a', '?', 'pwd=a ', '&a1'])(
  'needs little time for the longest address that repeats %s',
  (part) => {
    const before = process.cpuUsage();
    for (const start of ['=', 'http://', 'a://b:', '?']) shownTarget(start + part.repeat(65_536 / part.length));
    expect(process.cpuUsage(before).user / 1_000).toBeLessThan(1_000);
  },
);
