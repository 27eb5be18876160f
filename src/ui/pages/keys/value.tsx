import { textOf, toBase64 } from '../../consul/values.ts';

/** Shows a value as text, or as base64 if it is binary. */
export function Value({ bytes }: { readonly bytes: Uint8Array }) {
  if (bytes.length === 0) return <p class="soft">The value is empty.</p>;
  const text = textOf(bytes);
  return (
    <>
      {text === null && <p class="soft">The value is binary, so it is shown as base64.</p>}
      <pre class="value">{text ?? toBase64(bytes)}</pre>
    </>
  );
}
