/**
 * A rolldown plugin that makes error classes with one function, if they differ only in name and code. Every program
 * bundles about thirty of them. The sources must declare each as a class, or the published types would have no classes.
 */
export const plainErrors = {
  name: 'plain-errors',
  transform: {
    filter: { id: /[\\/](client|recipes)[\\/]src[\\/]/ },
    handler(code, file) {
      const statements = this.parse(code).body.map((statement) => statement.declaration ?? statement);
      const sharing = statements.find(({ expression }) => expression?.callee?.name === 'shareClasses');
      const shared = new Set(sharing?.expression.arguments[0].properties.map(({ key }) => key.name));
      const plain = statements.filter((statement) => isPlain(statement) && shared.has(statement.id.name));
      if (plain.length === 0) return null;

      const home = file.replace(/(.*)(client|recipes)([\\/])src[\\/].*/, '$1client$3src$3errors.js');
      // Every program uses the classes of that file. The others must stay droppable.
      const [mark, addition] =
        file === home ? ['', FACTORY] : ['/* @__PURE__ */', `import { plainErrorClass } from ${JSON.stringify(home)};`];
      const edits = plain.map((statement) => {
        const [name, errorCode] = statement.body.body.map(({ value }) => value.raw);
        shared.delete(statement.id.name);
        return [statement, `const ${statement.id.name} = ${mark} plainErrorClass(${name}, ${errorCode});`];
      });
      const rest = [...edits, [sharing, `shareClasses({ ${[...shared].join(', ')} });`]]
        .sort(([one], [other]) => other.start - one.start)
        .reduce((edited, [{ start, end }, text]) => edited.slice(0, start) + text + edited.slice(end), code);
      return `${rest}\n${addition}`;
    },
  },
};

/** A class gets its name from the property that it is the value of. */
const FACTORY = `export function plainErrorClass(name, code) {
  const classes = { [name]: class extends ZooKeeperError { name = name; code = code; } };
  shareClasses(classes);
  return classes[name];
}`;

function isPlain({ type, id, superClass, body }) {
  if (type !== 'ClassDeclaration' || superClass?.name !== 'ZooKeeperError') return false;
  const fields = body.body.map((member) => !member.static && member.value?.type === 'Literal' && member.key.name);
  return fields.join() === 'name,code' && body.body[0].value.value === id.name;
}
