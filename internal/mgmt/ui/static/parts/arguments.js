// Arguments as somebody types them: one "name = value" a line. A value that is JSON (a number, true, a
// list) is that, and any other is text; quotes make text of everything.

/** @param {string} text @returns {Record<string, any>} */
export function parseArguments(text) {
  /** @type {Record<string, any>} */
  const args = {};
  for (const line of text.split('\n')) {
    if (!line.trim()) continue;
    const at = line.indexOf('=');
    if (at < 1) throw new Error(`"${line.trim()}" is not of the form: name = value`);
    args[line.slice(0, at).trim()] = valueOf(line.slice(at + 1).trim());
  }
  return args;
}

/** @param {string} text */
function valueOf(text) {
  try {
    return JSON.parse(text);
  } catch {
    return text;
  }
}

/** The same the other way round. @param {Record<string, any>} args */
export function writeArguments(args) {
  return Object.entries(args)
    .map(([name, value]) => `${name} = ${writeValue(value)}`)
    .join('\n');
}

/** @param {any} value */
function writeValue(value) {
  return typeof value === 'string' && valueOf(value) === value ? value : JSON.stringify(value);
}
