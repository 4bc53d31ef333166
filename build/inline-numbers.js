/**
 * A rolldown plugin that replaces a constant such as `const STEPS_MAX = 6` with its number, within its own file. Users'
 * minifiers keep the variable, because the joined files declare it with `var`. Names in capitals are never shadowed.
 */
export const inlineNumbers = {
  name: 'inline-numbers',
  transform: {
    filter: { id: /[\\/](protocol|client|recipes)[\\/]src[\\/]/ },
    handler(code) {
      const program = this.parse(code);
      const numbers = new Map(
        program.body
          .map((statement) => statement.declaration ?? statement)
          .flatMap(({ kind, declarations }) => (kind === 'const' ? declarations : []))
          .filter(({ id, init }) => /^[A-Z][A-Z_\d]+$/.test(id.name) && typeof init.value === 'number')
          .map(({ id, init }) => [id.name, init.raw]),
      );
      const uses = findUses(program).filter(({ name }) => numbers.has(name));
      return uses
        .sort((one, other) => other.start - one.start)
        .reduce(
          (edited, { name, start, end }) => `${edited.slice(0, start)}(${numbers.get(name)})${edited.slice(end)}`,
          code,
        );
    },
  },
};

/** The identifiers that read a variable, and for which any expression may stand. */
function findUses(node) {
  if (typeof node !== 'object' || node === null || node.shorthand || node.type?.endsWith('Specifier')) return [];
  if (node.type === 'Identifier') return [node];
  const isName = (field) => field === 'id' || (!node.computed && (field === 'key' || field === 'property'));
  return Object.entries(node).flatMap(([field, child]) => (isName(field) ? [] : findUses(child)));
}
