// What is in a message, in the forms in which somebody may want to read it.

/** The bytes of a payload as the API sends it. @param {string} payload @param {string} encoding @returns {Uint8Array<ArrayBuffer>} */
export function bytesOf(payload, encoding) {
  if (encoding !== 'base64') return new TextEncoder().encode(payload);
  return Uint8Array.from(atob(payload), (c) => c.charCodeAt(0));
}

/** The text of some bytes, or null if they are none. @param {Uint8Array} bytes */
export function textOf(bytes) {
  try {
    return new TextDecoder('utf-8', { fatal: true }).decode(bytes);
  } catch {
    return null;
  }
}

/** JSON with one value a line, or null if it is none. @param {string} text */
export function prettyJSON(text) {
  if (!/^\s*[[{]/.test(text)) return null;
  try {
    JSON.parse(text);
  } catch {
    return null;
  }
  // Not by JSON.stringify, which would change large numbers.
  return indent(text);
}

/** @param {string} text */
function indent(text) {
  let out = '';
  let depth = 0;
  for (const [token] of text.matchAll(/"(?:[^"\\]|\\.)*"|[[\]{},:]|[^\s"[\]{},:]+/g)) {
    const line = () => '\n' + '  '.repeat(depth);
    if (token === '{' || token === '[') {
      depth++;
      out += token + line();
    } else if (token === '}' || token === ']') {
      depth--;
      out = /[[{]\s*$/.test(out) ? out.trimEnd() + token : out + line() + token;
    } else if (token === ',') out += token + line();
    else out += token === ':' ? ': ' : token;
  }
  return out;
}

/** Bytes as a hexadecimal dump: position, 16 bytes, and what of them is ASCII. @param {Uint8Array} bytes */
export function hexDump(bytes) {
  const lines = [];
  for (let at = 0; at < bytes.length; at += 16) {
    const row = [...bytes.subarray(at, at + 16)];
    const hex = row.map((b) => b.toString(16).padStart(2, '0')).join(' ');
    const ascii = row.map((b) => (b >= 32 && b < 127 ? String.fromCharCode(b) : '.')).join('');
    lines.push(`${at.toString(16).padStart(8, '0')}  ${hex.padEnd(47)}  ${ascii}`);
  }
  return lines.join('\n');
}

const maxUnpackedBytes = 16 * 2 ** 20;

/**
 * unpack undoes gzip or deflate, and returns null for what is neither, or grows too large.
 * @param {Uint8Array<ArrayBuffer>} bytes
 * @param {string} encoding the message's content encoding
 * @returns {Promise<Uint8Array<ArrayBuffer> | null>}
 */
export async function unpack(bytes, encoding) {
  const zipped = bytes[0] === 0x1f && bytes[1] === 0x8b;
  if (!zipped && encoding !== 'deflate') return null;
  const parts = [];
  let size = 0;
  try {
    const stream = new Blob([bytes]).stream().pipeThrough(new DecompressionStream(zipped ? 'gzip' : 'deflate'));
    const reader = stream.getReader();
    for (let part = await reader.read(); !part.done; part = await reader.read()) {
      size += part.value.length;
      if (size > maxUnpackedBytes) return null;
      parts.push(part.value);
    }
  } catch {
    return null;
  }
  return new Uint8Array(await new Blob(parts).arrayBuffer());
}
