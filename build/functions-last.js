/**
 * A rolldown plugin that moves the function declarations of a joined file to its end. They are hoisted, so nothing
 * changes at run time. The variables then follow each other, and users' minifiers merge their declarations.
 */
export const functionsLast = {
  name: 'functions-last',
  renderChunk(code) {
    const functions = this.parse(code).body.filter(({ type }) => type === 'FunctionDeclaration');
    const between = functions.map(({ start }, index) => code.slice(functions[index - 1]?.end ?? 0, start));
    const rest = code.slice(functions.at(-1)?.end ?? 0);
    return [between.join('') + rest, ...functions.map(({ start, end }) => code.slice(start, end)), ''].join('\n');
  },
};
