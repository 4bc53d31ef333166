/**
 * A rolldown plugin that lets users' bundlers drop the code that a program doesn't use, although it is joined into few
 * files.
 *
 * A bundler keeps every top-level statement that may have an effect, such as a call, and all that it mentions. In our
 * sources, a top-level declaration matters only to the code that uses its name. So each is wrapped in a call that is
 * marked as pure. `shareClasses` moves into the wrapper of each class that it names.
 */
export const droppable = {
  name: 'droppable',
  transform: {
    filter: { id: /[\\/](protocol|client|recipes)[\\/]src[\\/]/ },
    handler(code, file) {
      const statements = this.parse(code).body.map((statement) => statement.declaration ?? statement);
      const text = (node) => code.slice(node.start, node.end);
      const sharings = statements.filter(({ expression }) => expression?.callee?.name === 'shareClasses');
      const shared = new Set(sharings.flatMap(({ expression }) => expression.arguments[0].properties.map(text)));

      const edits = sharings.map((sharing) => [sharing, '']);
      for (const statement of statements) {
        if (statement.type === 'ClassDeclaration') {
          const { name } = statement.id;
          const sharing = shared.delete(name) ? `static { shareClasses({ ${name}: this }); }` : '';
          edits.push([statement, `const ${name} = ${pure(`${text(statement).slice(0, -1)}${sharing}}`)};`]);
        }
        for (const { init } of statement.declarations ?? []) {
          if (init && !PLAIN_VALUES.has(init.type) && !isAlwaysUsed(init, file)) edits.push([init, pure(text(init))]);
        }
      }
      if (shared.size > 0) this.error(`${file} shares classes that it doesn't declare: ${[...shared].join(', ')}`);

      return edits
        .sort(([one], [other]) => other.start - one.start)
        .reduce(
          (edited, [{ start, end }, replacement]) => edited.slice(0, start) + replacement + edited.slice(end),
          code,
        );
    },
  },
};

/** Bundlers know that these have no effect. A function would also lose its name in a wrapper. */
const PLAIN_VALUES = new Set(['Literal', 'Identifier', 'ArrowFunctionExpression', 'FunctionExpression']);

/** Files that every program with a client, or with a recipe, uses. */
const ALWAYS_USED =
  /client.src.(?!schema)|protocol.src.(client-operations|error-code|framing|op-code|process-hold)|recipes.src.(acquire-timeout|limited-call|waiting)/;

/** Rolldown leaves the mark of a call in minified code. In these files it would cost more than it saves. */
const isAlwaysUsed = ({ type }, file) => type === 'CallExpression' && ALWAYS_USED.test(file);

const pure = (expression) => `/* @__PURE__ */ (() => (${expression}))()`;
