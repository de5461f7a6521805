// Search, order and pages for lists that the broker sends whole.

/** The value at a dotted path. @param {any} row @param {string} path */
export function valueAt(row, path) {
  return path.split('.').reduce((v, key) => v?.[key], row);
}

/** Numbers before text, nothing first. @param {any} a @param {any} b */
function compare(a, b) {
  if (typeof a === 'number' && typeof b === 'number') return a - b;
  return String(a ?? '').localeCompare(String(b ?? ''), 'en', { numeric: true });
}

/**
 * select is the page of a list that is asked for, in the form in which the broker sends pages.
 * @param {any[]} rows
 * @param {{name?: string, sort?: string, reverse?: boolean, page: number, size: number}} wanted
 * @param {string[]} searched the paths in which name is looked for
 */
export function select(rows, wanted, searched) {
  const text = (wanted.name ?? '').toLowerCase();
  const found = text
    ? rows.filter((r) =>
        searched.some((p) =>
          String(valueAt(r, p) ?? '')
            .toLowerCase()
            .includes(text),
        ),
      )
    : [...rows];
  const sort = wanted.sort;
  if (sort) found.sort((a, b) => (wanted.reverse ? -1 : 1) * compare(valueAt(a, sort), valueAt(b, sort)));
  const pages = Math.max(1, Math.ceil(found.length / wanted.size));
  const page = Math.min(wanted.page, pages);
  return {
    items: found.slice((page - 1) * wanted.size, page * wanted.size),
    page,
    page_count: pages,
    filtered_count: found.length,
    total_count: rows.length,
  };
}
