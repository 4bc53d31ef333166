/**
 * A rolldown plugin that turns the function declarations of a joined file into arrow functions. Users' minifiers can't
 * know that this is safe, and arrows are much shorter. They go to the top of the file, where hoisting had put them.
 *
 * Declarations stay if an arrow would behave differently, or if an entry point exports them: a program may call those
 * with `new`. They go to the end of the file. The variables then follow each other, and minifiers merge them.
 */
export const functionsAsArrows = {
  name: 'functions-as-arrows',
  renderChunk(code, _chunk, _options, { chunks }) {
    const publicNames = new Set(Object.values(chunks).flatMap(({ isEntry, exports }) => (isEntry ? exports : [])));
    // Rolldown numbers a name that occurs twice: `connect$1`.
    const isPublic = ({ id }) => publicNames.has(id.name.replace(/\$.*/, ''));
    const { body } = this.parse(code);
    const functions = body.filter(({ type }) => type === 'FunctionDeclaration');
    if (functions.length === 0) return null;
    const arrows = functions.filter((node) => !node.generator && !isPublic(node) && !needsOwnScope(node));

    const toArrow = ({ id, async, body }) =>
      `const ${id.name} = ${async ? 'async ' : ''}${code.slice(id.end, body.start)}=> ${code.slice(body.start, body.end)};`;
    const top = body.find(({ type, directive }) => type !== 'ImportDeclaration' && directive === undefined).start;
    const between = [...functions, { start: code.length }].map(({ start }, index) =>
      code.slice(functions[index - 1]?.end ?? top, start),
    );
    const kept = functions.filter((node) => !arrows.includes(node)).map(({ start, end }) => code.slice(start, end));
    return [code.slice(0, top), ...arrows.map(toArrow), between.join(''), ...kept, ''].join('\n');
  },
};

/** Whether `this`, `arguments` or `new.target` occurs anywhere in it. */
function needsOwnScope(node) {
  if (typeof node !== 'object' || node === null) return false;
  if (node.type === 'ThisExpression' || node.name === 'arguments' || node.meta?.name === 'new') return true;
  return Object.values(node).some(needsOwnScope);
}
